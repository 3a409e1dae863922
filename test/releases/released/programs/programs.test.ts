// The bundles that releases have compiled and stored give the results that they gave then.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { createTestNetwork } from '../../../../packages/measuring/testing/src/index.ts'
import { PROGRAMS } from './programs.ts'
import { type Recording, start } from './run.ts'

const recordingOf = (commit: string): Recording =>
  JSON.parse(gunzipSync(readFileSync(new URL(`${commit}.json.gz`, import.meta.url))).toString())

/** 0.6.0 to 0.8.0 recorded the same bytes as 3c16245f. */
const LATER = ['f6bb5149', '3c16245f', '1812450b']

const open = async (commit: string) => ({
  commit,
  recording: recordingOf(commit),
  ...(await start(createTestNetwork))
})
const first = await open('687cd01b')
const releases = [first]
for (const commit of LATER) releases.push(await open(commit))
after(() => Promise.all(releases.map(({ network }) => network.close())))

const INVALID = { failed: 'VALUE_INVALID' }

/**
 * Those releases dropped the private fields of instances. Such calls now fail, and change nothing.
 */
const WITH_PRIVATE_FIELDS: Record<string, unknown[]> = {
  'stores-instances': [
    INVALID,
    INVALID,
    INVALID,
    INVALID,
    { lines: [], links: { home: 'http://a/' } }
  ],
  'object-stores-instances': [INVALID],
  'uses-all-actions': [INVALID, {}],
  'many-instances': [INVALID]
}

for (const name of Object.keys(PROGRAMS))
  for (const { commit, recording, run } of releases)
    test(`${name}, as ${commit} has compiled it`, async () => {
      const { bundles, results } = recording[name]!
      assert.deepEqual(await run(name, bundles), WITH_PRIVATE_FIELDS[name] ?? results)
    })

test('a bundle of 0.2.0 can empty a field, and refill it from the previous state', async () => {
  const [stored, next] = first.recording['upgrade-returns-previous']!.bundles
  const code = next!.replace(
    'this.lines[0].count=1;return{...previous}',
    'this.lines.length=0;for(const line of previous.lines)this.lines.push([line])'
  )
  const node = first.network.nodes[0]!
  const one = node.object<{ use(): void; show(): unknown }>('refill', 'one')
  await node.classes.deploy('refill', { code: stored! })
  await one.use()
  await node.classes.deploy('refill', { code })
  assert.deepEqual(await one.show(), { lines: [[{}]], calls: 1 })
})

test('the log warns of what a later rule would have refused', () => {
  const logOf = (name: string) => JSON.stringify(first.network.ordered.logs(`${name}/one`))
  assert.match(
    logOf('upgrade-omits-field'),
    /warning: onUpgrade returned an object without the field draft/
  )
  const latest = releases.at(-1)!
  assert.match(
    JSON.stringify(latest.network.logs('ignores-a-failed-host-call/one')),
    /warning: nothing awaited/
  )
  assert.match(
    JSON.stringify(latest.network.ordered.logs('voids-a-rejection/one')),
    /warning: a promise after void/
  )
  assert.match(logOf('field-returns'), /warning: the field draft is back/)
  assert.match(logOf('field-becomes-method'), /warning: the stored field draft is now a method/)
  assert.match(
    logOf('ignores-a-rejection'),
    /warning: nothing awaited a promise, which was rejected with \\"no/
  )
})
