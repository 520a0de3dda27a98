# Clew's configuration for compose.yaml. See docs/configuration.md for all keys.
storage:
  backend: s3
  cluster_id: compose
  s3:
    bucket: clew
    endpoint: ${S3_ENDPOINT}
    region: us-east-1
    access_key_id: ${S3_ACCESS_KEY}
    secret_access_key: ${S3_SECRET_KEY}
