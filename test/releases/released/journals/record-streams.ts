// Lets a release run streams.ts, as record.ts does with races.ts, and saves what streams.test.ts
// needs.
//
//   node test/releases/released/journals/record-streams.ts CHECKOUT COMMIT [RULES]
import type { TestNode } from '@halley/testing'
import type { ExportedObject, JournalEntry } from 'halley'
import { NETWORK } from './plays.ts'
import { classCode, released, save, sourceOf } from './recorder.ts'

export interface StreamsRecording {
  /** streams.ts, as the release has compiled it. */
  readonly code: string
  /** A run to its end. */
  readonly entries: readonly JournalEntry[]
  readonly result: readonly string[]
  /** The cluster at `time`, with the runs `waiting` and `failed`. */
  readonly objects: readonly ExportedObject[]
  readonly time: number
}

const { createTestNetwork } = await released<typeof import('@halley/testing')>('dist/testing.js')

await using network = await createTestNetwork(NETWORK)
const [{ classes, workflow, ordered }] = network.nodes as [TestNode]
const code = await classCode(sourceOf('streams.ts'))
await classes.deploy('streams', { code })
for (const id of ['ended', 'waiting', 'failed']) await workflow('streams', id).start()
await network.advance(1_000)
await workflow('streams', 'failed').signal('next', 'fail')
const ended = workflow('streams', 'ended')
await ended.signal('next', 'end')
const result = (await ended.result()) as string[]
await network.advance(1_000)

const objects: ExportedObject[] = []
for (let page = await ordered.export(); ; page = await ordered.export(page.next)) {
  objects.push(...page.objects)
  if (page.next === undefined) break
}
const recording: StreamsRecording = {
  code,
  entries: await ended.journal(),
  result,
  objects,
  time: network.time
}
save('-streams', recording)
