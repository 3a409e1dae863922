// `npm run fuzz:crdt`: gives damaged merge metadata of crdt fields to every operation that reads
// it. A seed repeats a run exactly.
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { tryDamagedStates } from '../../../packages/dht/model/test/crdt/damage.ts'

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: String(randomInt(1e9)) },
    rounds: { type: 'string', default: '500' }
  }
})

console.log(`seed ${values.seed}`)
for (let round = 0; round < Number(values.rounds); round++)
  tryDamagedStates(`${values.seed} ${round}`, 200)
console.log('no fault found')
