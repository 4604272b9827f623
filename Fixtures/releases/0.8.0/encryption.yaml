apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - secretbox: {keys: [{name: muster-9ca0a1e6c27e84b0, secret: "6TQpbHsKTC0NyhwMKA8KajZKC6s9DL0hwVT7btxHWE4="}]}
  - identity: {}
