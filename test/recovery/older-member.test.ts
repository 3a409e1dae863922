// The grace period of a room needs a leader that counts it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OLDEST_PEER } from '@halley/model'
import { createTestNetwork } from '@halley/testing'
import { PeerVersions } from '../../packages/dht/membership/src/peers/versions.ts'
import { classCode } from '../support/class-code.ts'

test('a grace period cannot be deployed beside a member of 0.3.0', async (t) => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  t.mock.method(PeerVersions.prototype, 'readByAll', () => OLDEST_PEER.forms)
  const deploy = async (graceMs: number) => {
    const code = await classCode(`import { Room } from 'halley-dht/object'
      export default class Hall extends Room { static roomOptions = { graceMs: ${graceMs} } }`)
    return network.nodes[0]!.classes.deploy('hall', { code })
  }
  await assert.rejects(deploy(1_000), { code: 'CODE_INVALID', message: /0\.3\.0/ })
  await deploy(0)
})
