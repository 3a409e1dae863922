title: How long nodes stay, seen by an object inside
source: R. Geambasu and others, Comet, OSDI 2010
about: >
  The paper's median of 3.1 h is the input, so this shows whether an object recovers it although half of the nodes are behind NAT. The network
  is one neighbourhood, in which no node hides another from a lookup. The object misses nodes that leave during their probation, or between
  two lookups, which raises its median.

program: lifetimes.aso.js
collect: 6 h
workload.objects: 1
quorum.n: 5
nodes: 18
duration: 49 h
upkeep: 5 min
nat.share: 50 %
churn.sessions: { distribution: weibull, median: 3.1 h }
seeds: 3
sweep:
  churn.sessions.shape: [0.6, 1]
measure: [rows.lifetimeMs.p50]
plots: [rows.lifetimeMs]
