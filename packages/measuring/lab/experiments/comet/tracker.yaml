title: Round trips to the peers that a tracker offers
source: R. Geambasu and others, Comet, OSDI 2010
about: >
  As in the paper, there are 190 peers, and a get answers with 20. The paper's round trips were those of PlanetLab, so two generated models
  stand in for them. The nodes learn their coordinates during the warm-up.

depth: nodes
nodes: 190
warmup: 4 min
duration: 1 min
upkeep: 5 s
workload: { objects: 1, every: 1 min }
seeds: 2
variants:
  proximity: { program: ../../../../../examples/tracker/tracker.aso.js }
  random: { program: random.aso.js }
sweep:
  latency.model: [world, plane]
measure: [named.p50, named.p75]
