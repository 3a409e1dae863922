// Tests `JoiningTopics`, which loads the code of swarms only at the first `topics.join`.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Topics } from '../../../packages/interfaces/library/src/index.ts'
import { JoiningTopics } from '../../../packages/node/topics/src/joining.ts'
import type { TopicParts } from '../../../packages/node/topics/src/topics.ts'

// The compiler checks this: the test doubles of programs from before swarms have no `join`.
void ({ announce: async () => {}, withdraw: async () => {}, find: async () => [] } satisfies Topics)

it('loads the code of swarms again after a failure, which does not fail the stop', async () => {
  let loads = 0
  const topics = new JoiningTopics({} as TopicParts, () =>
    Promise.reject(new Error(`load ${++loads}`))
  )
  await assert.rejects(topics.join('photos'), /load 1/)
  const second = assert.rejects(topics.join('photos'), /load 2/)
  await topics.stop()
  await second
})
