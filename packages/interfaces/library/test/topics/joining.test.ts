import assert from 'node:assert/strict'
import { it } from 'node:test'
import { JoiningTopics } from '../../src/topics/joining.ts'
import type { TopicParts } from '../../src/topics/topics.ts'

it('loads the code of swarms again after a failure, which does not fail the stop', async () => {
  let loads = 0
  const topics = new JoiningTopics({} as TopicParts, () => Promise.reject(new Error(`load ${++loads}`)))
  await assert.rejects(topics.join('photos'), /load 1/)
  const second = assert.rejects(topics.join('photos'), /load 2/)
  await topics.stop()
  await second
})
