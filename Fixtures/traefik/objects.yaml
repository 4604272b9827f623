apiVersion: v1
kind: Service
metadata: {name: web, namespace: default}
spec: {ports: [{port: 80}]}
---
apiVersion: v1
kind: Secret
metadata: {name: auth, namespace: default}
stringData: {auth: ann-sesame}
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: admins, namespace: default}
spec: {basicAuth: {secret: admins}}
---
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: board, namespace: default}
spec:
  routes:
    - {kind: Rule, match: 'Host(`api.example`)', services: [{name: api@internal, kind: TraefikService}]}
    - {kind: Rule, match: 'Host(`board.example`)', services: [{name: web, port: 80}], middlewares: [{name: none}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: admin
  namespace: default
  annotations:
    traefik.ingress.kubernetes.io/router.middlewares: 'default-admins@kubernetescrd'
spec:
  ingressClassName: public
  rules:
    - host: shop.example
      http:
        paths:
          - {path: '/admin', pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: shop
  namespace: default
spec:
  ingressClassName: public
  rules:
    - host: shop.example
      http:
        paths:
          - {path: '/', pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
          - {path: '/api', pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
          - {path: '/api', pathType: Exact, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: half
  namespace: default
spec:
  ingressClassName: public
  rules:
    - host: half.example
      http:
        paths:
          - {path: '/', pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
          - {path: '/api', pathType: Prefix, backend: {service: {name: none, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: port
  namespace: default
  annotations:
    traefik.ingress.kubernetes.io/router.entrypoints: 'http'
spec:
  ingressClassName: public
  rules:
    - host: port.example
      http:
        paths:
          - {path: '/', pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: rank
  namespace: default
  annotations:
    traefik.ingress.kubernetes.io/router.priority: 'high'
spec:
  ingressClassName: public
  rules:
    - host: rank.example
      http:
        paths:
          - {path: '/', pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: snippet
  namespace: default
  annotations:
    nginx.ingress.kubernetes.io/configuration-snippet: 'return 200;'
spec:
  ingressClassName: nginx
  rules:
    - host: snippet.example
      http:
        paths:
          - {path: '/', pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: pattern
  namespace: default
spec:
  ingressClassName: nginx
  rules:
    - host: pattern.example
      http:
        paths:
          - {path: '/a(.*)', pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: headers
  namespace: default
  annotations:
    nginx.ingress.kubernetes.io/custom-headers: 'default/none'
spec:
  ingressClassName: nginx
  rules:
    - host: headers.example
      http:
        paths:
          - {path: '/', pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: office
  namespace: default
  annotations:
    nginx.ingress.kubernetes.io/whitelist-source-range: '10.0.0.0/8,'
spec:
  ingressClassName: nginx
  rules:
    - host: office.example
      http:
        paths:
          - {path: '/', pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: look
  namespace: default
  annotations:
    nginx.ingress.kubernetes.io/use-regex: 'true'
spec:
  ingressClassName: nginx
  rules:
    - host: look.example
      http:
        paths:
          - {path: '/a(?!b)', pathType: ImplementationSpecific, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: rewrite
  namespace: default
  annotations:
    nginx.ingress.kubernetes.io/rewrite-target: '/'
    nginx.ingress.kubernetes.io/server-alias: 'other.example'
spec:
  ingressClassName: nginx
  rules:
    - host: rewrite.example
      http:
        paths:
          - {path: '/app', pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: secret
  namespace: default
  annotations:
    nginx.ingress.kubernetes.io/auth-type: 'basic'
    nginx.ingress.kubernetes.io/auth-secret: 'auth'
spec:
  ingressClassName: nginx
  rules:
    - host: secret.example
      http:
        paths:
          - {path: '/', pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: fallback
  namespace: default
spec:
  ingressClassName: nginx
  rules:
    - http:
        paths:
          - {path: '/', pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: muster-ready
  namespace: kube-system
  annotations:
    traefik.ingress.kubernetes.io/router.entrypoints: 'ping'
    traefik.ingress.kubernetes.io/router.priority: '1000000000'
spec:
  ingressClassName: public
  rules:
    - http:
        paths:
          - {path: '/ready', pathType: Exact, backend: {service: {name: muster-no-backend, port: {number: 80}}}}
