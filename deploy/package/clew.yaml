# The configuration of the clew service. It sets the keys that differ from the defaults, and
# shows common changes as comments. To print all keys with their descriptions, run
#
#   clew config
#
# After a change, check it and restart the service:
#
#   sudo clew run --config /etc/clew/clew.yaml --verify-config
#   sudo systemctl restart clew

data_dir: /var/lib/clew

# Anyone who can reach a port can read and write all spans, so Clew listens on localhost only.
# Set 0.0.0.0 to listen on all interfaces.
#listen_host: 0.0.0.0

# Retention, and the memory budget for spans that are not in a block yet.
#compactor:
#  retention: 336h
#ingester:
#  max_live_bytes: 1GiB

# Store blocks in a bucket instead of on disk. Put its credentials in /etc/default/clew.
#storage:
#  backend: s3
#  cluster_id: production
#  s3:
#    bucket: clew-traces
#    endpoint: https://s3.example.com
#    region: us-east-1
