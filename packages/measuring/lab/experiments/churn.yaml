title: Do objects outlive the nodes that store them?
about: >
  Thirty nodes of an open network, each of which stays for five minutes on average, and is replaced by a new one. Halley repairs its three
  copies as nodes go, and lets newcomers store only after a probation. Plain Kademlia relies on republishing: once an hour to 20 nodes, as in
  its paper, or every minute to three. Its publisher never leaves here, so it can bring back an object that has lost all its copies.

nodes: 30
duration: 30 min
workload: { objects: 30, every: 1 min }
churn.sessions: { distribution: exponential, mean: 5 min }
seeds: 10
variants:
  halley: { depth: nodes }
  halley-graceful: { depth: nodes, churn.graceful: 100 % }
  halley-weibull: { depth: nodes, churn.sessions: { distribution: weibull, shape: 0.5, mean: 10 min } }
  kademlia-20-hourly: { overlay.replicas: 20, workload.republish: 1 h }
  kademlia-3-each-minute: { overlay.replicas: 3, workload.republish: 1 min }
measure: [success, latency.p99]

expect:
  - { success: above 99 %, variant: halley, published: no }
  - { success: above 99 %, variant: halley-graceful, published: no }
  - { success: above 99 %, variant: halley-weibull, published: no }
