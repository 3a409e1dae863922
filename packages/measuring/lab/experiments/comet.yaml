title: How long nodes seem to stay, seen from outside
source: R. Geambasu and others, Comet, OSDI 2010
about: >
  A model of the paper's outside observer, which found a median lifetime of half an hour where objects inside found 3.1 h. As in the paper, it
  pings every 2.5 minutes, and half of the nodes are behind NAT. The other settings are swept. They decide the result, so the half hour is no
  expectation. "halley lab comet" runs this as a part of the paper's whole evaluation.

nodes: 500
duration: 4 d
overlay.protocol: ring
nat.share: 50 %
churn.sessions: { distribution: weibull, median: 3.1 h }
observe: { from: outside, every: 2.5 min }
workload.lookups: 1000
seeds: 3
sweep:
  observe.again: [yes, no]
  observe.lost: [0 %, 2 %, 10 %]
  observe.contact: [2 min, 2 h]
  churn.sessions.shape: [0.6, 1]
plots: [{ plot: lifetime.p50, x: observe.lost }]
