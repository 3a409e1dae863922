// `halley start` lets V8 optimise a function long before V8 would by default (../src/node/v8.ts).
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { LAUNCHER, Program } from '../../../../test/support/program.ts'

/** Runs in the node's process. Calls a new function a thousand times, again and again, and says whether TurboFan has compiled it. */
const PROBE = `
function callOften(act) {
  for (let n = 0; n < 1000; n++) act(n)
  return %ActiveTierIsTurbofan(act)
}
%NeverOptimizeFunction(callOften)
let round = 0
setInterval(() => {
  const isOptimised = callOften(new Function('n', 'return (n * n) % ' + ++round))
  console.log(isOptimised ? 'optimised' : 'not yet')
}, 200).unref()
`

it('a running node optimises a function within a thousand calls, and V8 knows its flags', async (t) => {
  const probe = join(temporaryFolder(t), 'probe.cjs')
  await writeFile(probe, PROBE)
  const flags = ['--allow-natives-syntax', '--no-concurrent-recompilation', '--require', probe]
  const start = ['start', '--json', '--http', '127.0.0.1:0', '--listen', '/ip4/127.0.0.1/tcp/0']
  const node = new Program(process.execPath, [...flags, LAUNCHER, ...start])
  t.after(() => node.stop())
  await node.says('not yet')
  await node.says('optimised')
  assert.doesNotMatch(node.err, /flag/)
})
