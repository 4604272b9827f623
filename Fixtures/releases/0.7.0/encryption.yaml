apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - secretbox: {keys: [{name: muster-c526de0d1109d262, secret: "+SoCZbzSGx/KMbFvMk9XuvLtHeQDXLVL6mmyeraaYIY="}]}
  - identity: {}
