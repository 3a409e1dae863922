// The installation of a recent Node into a checkout, with shell scripts in place of micromamba.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'

type Pause = (ms: number) => Promise<void>

// Plain JavaScript, because old versions of Node run it.
const {
  installNode
}: { installNode(modules: string, installers: (string | undefined)[], pause: Pause): Promise<void> } =
  await import(new URL('../bin/recent-node.js', import.meta.url).href)

const noPause: Pause = () => assert.fail('there is no reason to wait')

test('a checkout gets a Node of its own, once, and again when it is damaged', async (t) => {
  const { modules, installer, calls } = await prepared(
    t,
    `mkdir -p "$prefix/bin"; ln -s '${process.execPath}' "$prefix/bin/node"`
  )
  const install = () => installNode(modules, [undefined, '/nowhere/micromamba', installer], noPause)
  await install()
  assert.equal(versionIn(modules), process.version)
  await install()
  assert.equal((await calls()).length, 1)
  assert.match((await calls())[0]!, /--override-channels --channel conda-forge nodejs=26 --prefix/)

  await rm(join(modules, '.node/bin/node'))
  await install()
  assert.equal(versionIn(modules), process.version)
  assert.deepEqual((await readdir(modules)).sort(), ['.bin', '.node'])
})

test('of two installations at the same time, the slower one leaves the other alone', async (t) => {
  const { modules, installer } = await prepared(
    t,
    `for place in "$prefix" "$prefix/../../.node"; do mkdir -p "$place/bin"; ln -s '${process.execPath}' "$place/bin/node"; done
     touch "$prefix/../../.node/first"`
  )
  await installNode(modules, [installer], noPause)
  assert.deepEqual(await readdir(join(modules, '.node')), ['bin', 'first'])
  assert.deepEqual((await readdir(modules)).sort(), ['.bin', '.node'])
})

test('an installation that fails is tried again, names the cause, and leaves nothing', async (t) => {
  const { modules, installer, calls } = await prepared(
    t,
    'mkdir -p "$prefix/bin"; echo "warning: slow" >&2; echo "critical: the disk is full" >&2; exit 1'
  )
  const pauses: number[] = []
  const pause: Pause = async (ms) => void pauses.push(ms)
  await assert.rejects(installNode(modules, [installer], pause), {
    message: `${installer} failed (1):\ncritical: the disk is full`
  })
  assert.deepEqual(pauses, [10_000, 30_000])
  // Besides the environment, the installer's packages and then its home are in the temporary folder.
  assert.deepEqual(
    (await calls()).map((call) => [call.includes('--offline'), call.match(/\/\.node-/g)?.length]),
    [
      [false, 1],
      [true, 1],
      [false, 2],
      [false, 3]
    ]
  )
  assert.deepEqual(await readdir(modules), ['.bin'])
})

test('a Node that does not run is not kept', async (t) => {
  const { modules, installer } = await prepared(t, 'mkdir -p "$prefix/bin"; touch "$prefix/bin/node"')
  await assert.rejects(
    installNode(modules, [installer], async () => {}),
    /the installed Node does not run here/
  )
  assert.deepEqual(await readdir(modules), ['.bin'])
})

test('where nothing can install a Node, the message says so', async (t) => {
  const { modules } = await prepared(t, '')
  await assert.rejects(
    installNode(modules, [undefined, '/nowhere/conda'], noPause),
    /no micromamba, mamba or conda/
  )
})

/** An empty node_modules, and an installer that runs `script` with the folder of the environment in `$prefix`. */
async function prepared(t: TestContext, script: string) {
  t.mock.method(console, 'log', () => {})
  const folder = temporaryFolder(t)
  const modules = join(folder, 'node_modules')
  await mkdir(modules)
  const installer = join(folder, 'micromamba')
  const log = join(folder, 'calls')
  const text = `#!/bin/sh
[ "$1" = --version ] && exit
echo "$@ $CONDA_PKGS_DIRS $HOME" >>'${log}'
for prefix; do :; done
${script}
`
  await writeFile(installer, text, { mode: 0o755 })
  const calls = async () => (await readFile(log, 'utf8')).trimEnd().split('\n')
  return { modules, installer, calls }
}

function versionIn(modules: string): string {
  return spawnSync(join(modules, '.bin/node'), ['--version'], { encoding: 'utf8' }).stdout.trim()
}
