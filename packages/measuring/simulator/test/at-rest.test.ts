// What a node of a young open network costs at rest grows at most with the logarithm of the
// network's size.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NODE_DEFAULTS } from '@halley/node/cores'
import { forReleaseIf } from '../../../../test/support/release.ts'
import { largeWorld } from '../src/measure/large-world.ts'

for (const size of [25, 100, 400])
  test(forReleaseIf(size > 100, `a node among ${size} at rest`), (t) => {
    let sent = 0
    const { world, live, grow } = largeWorld({
      seed: 'at rest',
      reach: 'near',
      coordinates: true,
      node: { isOpenNetwork: true, limitsCopies: true, probationMs: NODE_DEFAULTS.probationMs },
      overlay: { refreshMs: 60_000 },
      listen: ({ type }) => {
        if (type === 'sent') sent++
      }
    })
    while (live.length < size) grow()
    world.agenda.run(30_000)
    sent = 0
    world.agenda.run(60_000)
    const perMinute = (2 * sent) / size
    const contacts = live.reduce((sum, id) => sum + world.overlay.contacts(id).length, 0) / size
    t.diagnostic(`${perMinute} messages a minute, ${contacts} contacts`)
    assert.ok(perMinute < 100 * Math.log2(size) && contacts < 8 * Math.log2(size))
  })
