// Bookkeeping that a peer has forged fails at most its own object's event. `npm run fuzz:crdt`
// searches longer.
import { test } from 'node:test'
import { tryDamagedStates } from './damage.ts'

test('damaged bookkeeping gives a state or a refusal', () => {
  for (let seed = 0; seed < 16; seed++) tryDamagedStates(String(seed), 60)
})
