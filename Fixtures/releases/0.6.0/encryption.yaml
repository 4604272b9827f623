apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - secretbox: {keys: [{name: muster-5877f7446246983a, secret: "MrkSHxoaQaYzzCwQRZJcCtoacW/GEULMZzAtFlp9r0o="}]}
  - identity: {}
