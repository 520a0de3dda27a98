#!/bin/sh
# Installs the third-party S3 servers that the storage tests run against: MinIO, SeaweedFS and Garage.
# The tests build one more S3 server themselves.
exec "$(dirname "$0")/conda.sh" stores minio:minio-server weed:seaweedfs garage:garage
