// Tests the put that creates a topic's bucket, and gives it its first entry in the same event.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BUCKET_PIN, EMPTY_RECORD, encodeValue, NO_USAGE, TOPIC_PREFIX } from '@halley/model'
import { bucketPutStep } from '../../src/events/bucket.ts'
import { OBJECTS_DEFAULTS } from '../../src/options.ts'

const key = `${TOPIC_PREFIX}${BUCKET_PIN}/topic/`
const CREATED = {
  ok: true,
  decision: 'keep',
  state: encodeValue({}),
  handlers: [],
  usage: NO_USAGE
}

/** The next step, after the handlers have ended with these outcomes. */
function stepAfter(...outcomes: object[]) {
  return bucketPutStep({
    key,
    request: { op: 'put', key, code: 'the code', pin: BUCKET_PIN, value: encodeValue({}) },
    record: EMPTY_RECORD,
    live: [],
    outcomes,
    caller: { id: 'ann' },
    now: 1,
    seed: () => 'ab'.repeat(32),
    born: () => 'ab',
    options: OBJECTS_DEFAULTS,
    local: null,
    quorum: { n: 3, r: 2, w: 2 }
  } as never)
}

test('if the onUpdate of a new bucket fails, the put fails, and does not run it again', () => {
  const failure = { code: 'INSTRUCTIONS_EXCEEDED', message: 'too many' }
  assert.equal(stepAfter(CREATED).do, 'invoke')
  assert.deepEqual(stepAfter(CREATED, { ok: false, failure, usage: NO_USAGE }), {
    do: 'fail',
    failure
  })
})
