// Finds and withdraws the peers of the topic in the network `open` of a33835a3.test.ts. It is a
// process of its own, because it needs a shifted clock.
//
//   node a33835a3-visitors.ts ADDRESS PEER_ID …
import { eventually } from '../../support/wait.ts'
import { findsInChat, visit } from './visitors.ts'

const [address, ...ids] = process.argv.slice(2) as [string, ...string[]]
const remaining = new Set(ids)
const reader = await visit(address, 'reader')
await findsInChat(reader, ids)
for (const name of ['peer-0', 'peer-2', 'peer-3']) {
  const announcer = await visit(address, name)
  await eventually(() => announcer.topics.withdraw('chat'))
  remaining.delete(announcer.id)
  await findsInChat(reader, [...remaining])
  await announcer.stop()
}
await findsInChat(reader, [])
await reader.stop()
