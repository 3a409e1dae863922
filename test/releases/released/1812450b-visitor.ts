// Prints the peers of a topic as JSON, once it has found some. It is a process of its own, because
// it needs a shifted clock.
//
//   node 1812450b-visitor.ts ADDRESS TOPIC
import assert from 'node:assert/strict'
import { eventually } from '../../support/wait.ts'
import { visit } from './visitors.ts'

const [address, topic] = process.argv.slice(2) as [string, string]
const reader = await visit(address, 'reader')
await eventually(async () => {
  const found = await reader.topics.find(topic)
  assert.notEqual(found.length, 0)
  console.log(JSON.stringify(found.map(({ id }) => id)))
})
await reader.stop()
