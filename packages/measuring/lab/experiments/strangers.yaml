title: Can odd participants hurt the others?
about: >
  Fifty nodes of an open network, ten of which are set up carelessly or run on poor machines. All nodes send requests, but only those of the
  other forty are measured. The nodes that share one address fail together halfway through the run.

depth: nodes
nodes: 50
duration: 1 min
workload: { objects: 100, lookups: 500, puts: 50 % }
overlay: { alpha: 4, timeout: 2 s } # as in real nodes
odd.share: 20 %
sweep:
  odd.kind: [fewer-copies, more-copies, low-limits, little-storage, clock-ahead, clock-behind, slow-link, one-address]
seeds: 10
measure: [success, lost, absent, latency.p99]

expect:
  - { success: above 99.9 %, published: no }
  - { lost: below 0.001 %, published: no }
  - { absent: below 0.001 %, published: no }
