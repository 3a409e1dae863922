title: How long nodes stay, seen from inside and from outside
source: R. Geambasu and others, Comet, OSDI 2010
about: >
  An object inside the network saw a median lifetime of 3.1 h, where a look from outside had found half an hour. The 3.1 h are this
  experiment's input, so only the view from outside is a result. Lost probes alone do not explain it, but nodes behind NAT are seen in short
  pieces. How many of the paper's nodes were behind NAT is not known. We assume 40 %, as in the experiment mainline; a share between a fifth
  and a third would give half an hour, but that is a fit and no reproduction.

nodes: 2000
duration: 4 d
overlay.protocol: ring
churn:
  sessions: { distribution: weibull, shape: 0.6, median: 3.1 h }
  absences: { distribution: exponential, mean: 4 h }
workload.lookups: 1000
seeds: 5
variants:
  inside: { observe.from: inside }
  outside: { observe.from: outside }
sweep:
  nat.share: [0 %, 20 %, 30 %, 40 %]
measure: [lifetime.p50]

expect:
  - { lifetime.p50: above 2 h, variant: outside nat.share=0%, published: no }
  - lifetime.p50: 0.5 h within 20 %
    variant: outside nat.share=40%
    missed: With the share of nodes behind NAT that we assume, the model's median is 4 min.
