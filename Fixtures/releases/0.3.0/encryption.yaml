apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - secretbox: {keys: [{name: muster-f2d58467d2c7f68f, secret: "y412fHnWfMdgh6LkJZ1RKWq3DDizSS4obVSzGHU7MCk="}]}
  - identity: {}
