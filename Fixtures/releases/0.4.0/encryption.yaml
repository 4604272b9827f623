apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - secretbox: {keys: [{name: muster-56db1f877412e8cb, secret: "0R36Bx5g6HY/Q08KAiqYqStGbnHcHevIG9nhv4vcbVo="}]}
  - identity: {}
