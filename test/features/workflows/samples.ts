// Sample workflows, and a simulation that kills the leader of a run at one moment after the other
// (faults.test.ts).
import assert from 'node:assert/strict'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

export const LEDGER = `import { Refusal } from 'halley-dht/object'
export default class Ledger {
  lines = []
  add(line) { return this.lines.push(line) }
  refuse() { throw new Refusal('NO') }
  all() { return this.lines }
  clear() { this.isCleared = true }
}`

const workflow = (body: string): string => `import { comet } from 'halley-dht/object'
export default async function sample(isChild = false) {
  const ledger = comet.object('ledger', comet.runId)
  ${body}
}`

/** Each gives the same result and the same effects however long its steps take. */
export const SAMPLES = {
  calls: workflow(`const drawn = Math.random() + crypto.randomUUID() + Date.now()
    const counts = await Promise.all([ledger.add('a'), ledger.add('b')])
    try {
      await ledger.refuse()
    } catch {
      await comet.sleep(5)
    } finally {
      counts.push(await comet.object('ledger', comet.runId + ' drawn').add(drawn))
    }
    return [counts, drawn === (await comet.object('ledger', comet.runId + ' drawn').all()).join()]`),
  requests:
    workflow(`const post = async (body) => (await fetch('https://api.test/' + comet.runId, { method: 'POST', body })).text()
    const texts = await Promise.all(['a', 'b', 'c'].map(post))
    await ledger.add(await post(texts.join()))
    return texts`),
  children: workflow(`if (isChild) return ledger.add(await comet.receive('go'))
    const child = comet.workflow('sample', comet.runId + ' child')
    await child.start(true)
    const [count] = await Promise.all([child.result(), child.signal('go', 'signalled')])
    return ledger.add(count)`)
}

/**
 * Runs the sample once for each `everyMs` that it takes, and kills the leader of its run then.
 * Returns the number of runs.
 * @throws AssertionError if a result or an effect differs from that of a run without faults
 */
export async function killAtEveryStep(
  name: keyof typeof SAMPLES,
  everyMs: number
): Promise<number> {
  /** For each run, the body of each request by its Idempotency-Key. */
  const requests = new Map<string, Map<string | null, string>>()
  const serve = async (request: Request): Promise<Response> => {
    const [id, body] = [
      decodeURIComponent(new URL(request.url).pathname.slice(1)),
      await request.text()
    ]
    requests.set(
      id,
      (requests.get(id) ?? new Map()).set(request.headers.get('idempotency-key'), body)
    )
    return new Response(body.toUpperCase())
  }
  const servers = { 'https://api.test': serve }
  await using network = await createTestNetwork({ nodes: 3, story: false, cacheLoss: 0, servers })
  const [first] = network.nodes as [TestNode]
  await first.classes.deploy('ledger', { code: await classCode(LEDGER) })
  await first.classes.deploy('sample', { code: await classCode(SAMPLES[name]) })

  const outcomeOf = async (node: TestNode, id: string) => {
    const run = node.workflow('sample', id)
    await network.until(async () => (await run.status()).endedAt !== undefined, '2m')
    const { result, error, steps, startedAt, endedAt = 0 } = await run.status()
    const lines = await Promise.all(
      [id, `${id} child`].map((of) => node.object('ledger', of).all!())
    )
    const bodies = [...(requests.get(id)?.values() ?? [])].sort()
    return { seen: { result, error, steps, lines, bodies }, ms: endedAt - startedAt }
  }

  // The first run wakes the groups, and so takes longer.
  let expected = { seen: {}, ms: 0 }
  for (const id of ['warm', 'undisturbed']) {
    await first.workflow('sample', id).start()
    expected = await outcomeOf(first, id)
  }
  assert.equal((await first.workflow('sample', 'undisturbed').status()).state, 'completed')
  const steps = (await first.workflow('sample', 'undisturbed').journal()).length
  const killedAt = new Set<number>()
  let delay = 0
  for (; !killedAt.has(steps); delay += everyMs) {
    const id = `killed after ${delay} ms`
    const [leaderId] = await first.ordered.lookup(`sample/${id}`)
    const leader = network.nodes.find((node) => node.id === leaderId) as TestNode
    const other = network.nodes.find((node) => node !== leader) as TestNode
    const started = other.workflow('sample', id, { idempotencyKey: id }).start()
    await network.advance(delay + 1)
    leader.crash()
    const copy = network.ordered
      .replicas<{ entries: number }>(`sample/${id}`)
      .find(({ node }) => node === leaderId)
    killedAt.add(copy?.versions[0]?.state?.entries ?? 0)
    await started
    assert.deepEqual((await outcomeOf(other, id)).seen, expected.seen, id)
    leader.restart()
    await network.advance('5s')
    assert.ok(delay < 20 * expected.ms, 'the runs never get to their end before the kill')
  }
  assert.ok(
    killedAt.size >= steps - 1,
    `the leader was killed only at the entries ${[...killedAt]} of ${steps}`
  )
  return delay / everyMs
}
