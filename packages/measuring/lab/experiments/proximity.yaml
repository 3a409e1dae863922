title: What it is worth to know how far away others are
about: >
  Buckets that prefer near nodes make lookups faster. Nodes that learn the distances by network coordinates get most of what they would gain
  if they knew them all.

nodes: 1000
warmup: 1 h
duration: 30 min
overlay: { k: 8, refresh: 15 min, end: reached, replicas: 1 }
churn.sessions: { distribution: exponential, mean: 3 h }
workload.every: 30 s
seeds: 3
variants:
  without: {}
  known: { overlay.proximity: neighbours }
  learned: { overlay: { proximity: neighbours, coordinates: yes } }
measure: [latency.p50, hops.mean, stretch.p50]
