// Visits the network `open` of ec452fce.test.ts with the identities that its archive names. It is a
// process of its own, because it needs a shifted clock.
//
//   node ec452fce-visitors.ts ADDRESS EXPECTED_JSON
import assert from 'node:assert/strict'
import { CID } from 'multiformats/cid'
import { eventually } from '../../support/wait.ts'
import { readJson } from './nodes.ts'
import { findsInChat, visit } from './visitors.ts'

const [address, file] = process.argv.slice(2) as [string, string]
const { topics } = readJson(file).networks.open

const [reader, announcer] = await Promise.all([visit(address, 'reader'), visit(address, 'peer-2')])
await findsInChat(reader, topics.chat)
const providers = await eventually(() =>
  Array.fromAsync(reader.libp2p.contentRouting.findProviders(CID.parse(topics.content)))
)
assert.deepEqual(
  providers.map(({ id }) => id.toString()),
  [topics.provider]
)
await eventually(() => announcer.topics.withdraw('chat'))
await findsInChat(
  reader,
  topics.chat.filter((id: string) => id !== announcer.id)
)

const all = (node: typeof reader) => node.queries('account').all!()
assert.deepEqual(await eventually(() => all(reader)), ['ben', 'ann'])
await assert.rejects(reader.ordered.export(), { code: 'NOT_A_HOME' })
await assert.rejects(all(announcer), { code: 'NOT_A_HOME' })
await Promise.all([reader.stop(), announcer.stop()])
