// Runs the experiment from a program, and reads its results.
import { runExperiment } from 'halley-dht/lab'

const results = await runExperiment('experiment.yaml', { replace: true })
for (const { name, estimate } of results.variants) console.log(name, estimate('latency.mean'))

let slow = 0
for await (const { ms } of results.lookups()) if (ms > 300) slow++
console.log(`${slow} lookups took more than 300 ms`)
