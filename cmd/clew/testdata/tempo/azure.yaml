server: {http_listen_address: 127.0.0.1, http_tls_config: {cert_file: a.crt, key_file: a.key}}
distributor: {receivers: {zipkin: {endpoint: "localhost:9412"}}}
memberlist: {join_members: ["tempo:7946"]}
storage: {trace: {backend: azure, azure: {container_name: traces, storage_account_name: shop, storage_account_key: dmVyeS1zZWNyZXQ=}}}
