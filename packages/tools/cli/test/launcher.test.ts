import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { appendFile, cp, mkdir, readdir, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { GREETING, running } from './captured.ts'

const CHECKOUT = fileURLToPath(new URL('../../../..', import.meta.url))

// An older Node, where the machine has one beside the one that runs the tests.
const OLD = ['/usr/bin/node', '/usr/local/bin/node'].find((file) => {
  const [major = 99, minor = 0] = spawnSync(file, ['-p', 'process.versions.node'], { encoding: 'utf8' })
    .stdout?.split('.')
    .map(Number) ?? [99]
  return major < 22 || (major === 22 && minor < 18)
})
const skip =
  (OLD === undefined && 'no Node older than 22.18 here') ||
  (!existsSync(join(CHECKOUT, 'node_modules/.bin/node')) && 'the checkout was installed with a recent Node')

test('on a recent Node, the launcher runs the program with its arguments and exit code', async (t) => {
  assert.equal((await running(t, ['--help']).ended).code, 0)
  assert.equal((await running(t, ['get']).ended).code, 2)
  const failing = running(t, ['try', '/nowhere'])
  assert.equal((await failing.ended).code, 1)
  assert.match(failing.err, /^halley: [^\n]+\n$/)
})

test('on an old Node, the launcher starts the Node of the checkout', { skip }, async (t) => {
  assert.equal((await running(t, ['get'], OLD).ended).code, 2)
  const trying = running(t, ['try', GREETING], OLD)
  await trying.says('Hello world!')
  assert.equal((await trying.ended).code, 0)
  assert.equal(trying.err, '')
})

test('on an old Node, the launcher passes signals and the exit code on', { skip }, async (t) => {
  const args = ['start', '--data', join(temporaryFolder(t), 'd'), '--http', '127.0.0.1:0', '--json']
  const node = running(t, args, OLD)
  await node.says('"started"')
  node.child.kill('SIGINT')
  assert.deepEqual(await node.ended, { code: 0, signal: null })
  await node.says('"stopped"')
})

test('on an old Node, the program ends when its launcher is killed', { skip }, async (t) => {
  const args = ['start', '--data', join(temporaryFolder(t), 'd'), '--http', '127.0.0.1:0', '--json']
  const node = running(t, args, OLD)
  await node.says('"started"')
  node.child.kill('SIGKILL')
  // `close` comes when nobody holds the node's stdout any more.
  assert.deepEqual(await node.ended, { code: null, signal: 'SIGKILL' })
})

test('the bundle is small, and is built again only when a source has changed', async (t) => {
  const checkout = await copiedCheckout(t)
  const builds = join(checkout, 'node_modules/.cache/halley/program')
  const help = () =>
    spawnSync(process.execPath, [join(checkout, 'packages/tools/cli/bin/halley.js'), '--help'])
  for (const count of [1, 1]) {
    const { status, stderr } = help()
    assert.deepEqual([status, stderr.toString()], [0, ''])
    assert.equal((await readdir(builds)).length, count)
  }
  await appendFile(join(checkout, 'packages/tools/cli/src/main.ts'), '\nprocess.stdout.write("changed")\n')
  assert.match(help().stdout.toString(), /changed/)
  assert.equal((await readdir(builds)).length, 2)
  for (const build of await readdir(builds)) {
    // Only `halley serve` loads the modules of an application.
    const isApplication = (file: string) => {
      const map = join(builds, build, file.replace(/(\.map)?$/, '.map'))
      return (
        existsSync(map) &&
        JSON.parse(readFileSync(map, 'utf8')).sources[0]?.includes('/packages/applications/servers/')
      )
    }
    const files = (await readdir(join(builds, build))).filter((file) => !isApplication(file))
    // Each library that they share with the node splits a chunk, though, and so does each lazy import. Unbundled, there are thousands of files.
    assert.ok(files.length < 250, `few files: ${files.length}`)
  }
})

test('a program that cannot be bundled runs from its sources, and says why', async (t) => {
  const checkout = await copiedCheckout(t)
  const builds = join(checkout, 'node_modules/.cache/halley/program')
  await mkdir(dirname(builds), { recursive: true })
  await writeFile(builds, 'not a folder')
  const { status, stderr, stdout } = spawnSync(
    process.execPath,
    [join(checkout, 'packages/tools/cli/bin/halley.js'), '--help'],
    { encoding: 'utf8' }
  )
  assert.equal(status, 0)
  assert.match(stdout, /^Usage: halley/)
  assert.match(
    stderr,
    /^halley: runs from its sources: .*not a directory|^halley: runs from its sources: EEXIST/
  )
})

/** The sources with the packages of this checkout, and no cache. */
async function copiedCheckout(t: TestContext): Promise<string> {
  const checkout = join(temporaryFolder(t), 'checkout')
  for (const part of ['packages', 'sandbox', 'examples', 'docs', 'package.json', 'package-lock.json'])
    await cp(join(CHECKOUT, part), join(checkout, part), { recursive: true })
  const modules = join(checkout, 'node_modules')
  await mkdir(modules)
  for (const name of await readdir(join(CHECKOUT, 'node_modules'))) {
    if (name !== '@halley' && name !== 'halley' && name !== '.cache')
      await symlink(join(CHECKOUT, 'node_modules', name), join(modules, name))
  }
  // The links to the packages of this repository are relative, so their copies lead into the copied checkout.
  for (const name of ['halley', '@halley'])
    await cp(join(CHECKOUT, 'node_modules', name), join(modules, name), {
      recursive: true,
      verbatimSymlinks: true
    })
  return checkout
}
