apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - secretbox: {keys: [{name: muster-a8e92add6839feb0, secret: "xb+wQ3lrHN3snKhAIE9/6YtF1EKDo1maUXFrM4APDn4="}]}
  - identity: {}
