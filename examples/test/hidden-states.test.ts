// The dry run of a deploy shows an object's state (docs/start/safe-object.md). So each example whose onGet withholds some must refuse a stranger's code.
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork } from 'halley-dht/testing'

/** Their onGet shows all that they keep. */
const SHOWN = ['greeting', 'lifetimes']
const ORDERED = ['job-queue', 'lease', 'one-time']

test('no example with an onGet shows its state to a stranger’s dry run', async (t) => {
  const network = await createTestNetwork({ nodes: 3, open: true, story: false })
  t.after(() => network.close())
  const [author, stranger] = network.nodes
  const values: Record<string, object> = {
    password: { password: 'sesame' },
    'time-release': { until: network.time + 3_600_000 }
  }
  // Gateways run the tracker objects, and do not store them as objects with code.
  const files = globSync(join(import.meta.dirname, '../*/*.aso.{js,ts}')).filter(
    (file) => !file.includes('tracker-objects/') && /onGet\(/.test(readFileSync(file, 'utf8'))
  )
  const shown: string[] = []
  for (const file of files.sort()) {
    const key = basename(file).split('.')[0]!
    const [own, other] = [author!, stranger!].map((node) => (ORDERED.includes(key) ? node.ordered : node))
    await own!.put(key, { code: await readObject(file), ...(values[key] && { value: values[key] }) })
    await other!.deploy(key, { code: 'export default {}', dryRun: true }).then(
      () => shown.push(key),
      (error) => assert.deepEqual([key, error.code], [key, 'REFUSED'])
    )
  }
  assert.deepEqual(shown, SHOWN)
})
