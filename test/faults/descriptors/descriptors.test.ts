// Tests a node that runs out of file descriptors. Most assertions are in host.ts, which runs as a
// process of its own, with a low limit and in a network namespace.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import test from 'node:test'
import { temporaryFolder } from '../../support/folder.ts'
import { whyNoNamespaces } from '../../support/namespaces.ts'
import { Program } from '../../support/program.ts'

const NAMESPACE = [...(process.getuid?.() === 0 ? [] : ['--map-root-user']), '--net']
const skip = whyNoNamespaces(...NAMESPACE) ?? false

test('a lack of descriptors refuses clients and then peers, and ends no process', {
  skip
}, async (t) => {
  const shell = 'ip link set lo up && ulimit -n 1024 && exec "$@"'
  const command = [process.execPath, join(import.meta.dirname, 'host.ts'), temporaryFolder(t)]
  const host = new Program('unshare', [...NAMESPACE, 'sh', '-c', shell, 'sh', ...command], {
    limitMs: 180_000
  })
  t.after(() => host.stop('SIGKILL'))
  await host.succeeds()
  assert.match(host.err, /file descriptors are running short/)
  assert.match(host.err, /a faulty listener/)
  assert.doesNotMatch(host.err, /uv_interface_addresses|uv_resident_set_memory/)
})
