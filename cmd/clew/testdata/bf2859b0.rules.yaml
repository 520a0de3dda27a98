# Rules for 0.2.0, on the names that it gave the peers of TestRulesOfRenamedPeers. The file is never changed.
groups:
  - name: peers
    interval: 5s
    rules:
      - record: by_server
        expr: sum by (server) (increase(traces_service_graph_request_failed_total{client="shop"}[10m]))
      - alert: Local
        expr: sum(increase(traces_service_graph_request_failed_total{client="shop", server="localhost"}[10m])) > 0
      - alert: Anyone
        expr: sum(increase(traces_service_graph_request_failed_total{server=~"localhost|127.0.0.1"}[10m])) > 0
      - alert: Recorded
        expr: by_server{server="localhost"} > 0
      - alert: Cache
        expr: sum(increase(traces_service_graph_request_failed_total{client="cart", server="127.0.0.1"}[10m])) > 0
      - alert: Replies
        expr: sum(increase(traces_service_graph_request_failed_total{server=~"amq\\.gen-.*"}[10m])) > 0
      - alert: Orders
        expr: sum(increase(traces_service_graph_request_failed_total{client=~"orders\\.[0-9]+"}[10m])) > 0
      - alert: Others
        expr: sum(increase(traces_service_graph_request_failed_total{client="shop", server!~"localhost|amq.gen-.*"}[10m])) > 0
      - alert: OneOrder
        expr: sum(increase(traces_service_graph_request_failed_total{client="orders.42"}[10m])) > 0
      - alert: Exchange
        expr: sum(increase(traces_service_graph_request_failed_total{server="<default>"}[10m])) > 0
