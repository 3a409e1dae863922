import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { appendFile, cp, mkdir, readdir, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { GREETING, running } from './captured.ts'

const CHECKOUT = fileURLToPath(new URL('../../../..', import.meta.url))

// A Node that is too old for Halley. `.ci/install` provides one, and some machines have one of their own.
const OLD = [process.env.HALLEY_TOO_OLD_NODE, '/usr/bin/node', '/usr/local/bin/node'].find((file) => {
  if (file === undefined || !existsSync(file)) return false
  const version = execFileSync(file, ['-p', 'process.versions.node'], { encoding: 'utf8' })
  const [major = 0, minor = 0] = version.split('.').map(Number)
  return major < 22 || (major === 22 && minor < 18)
})
const skip = OLD === undefined && 'HALLEY_TOO_OLD_NODE names no Node older than 22.18'

test('on a recent Node, the launcher runs the program with its arguments and exit code', async (t) => {
  assert.equal((await running(t, ['--help']).ended).code, 0)
  assert.equal((await running(t, ['get']).ended).code, 2)
  const failing = running(t, ['try', '/nowhere'])
  assert.equal((await failing.ended).code, 1)
  assert.match(failing.err, /^halley: [^\n]+\n$/)
})

test('on an old Node', { skip }, async (t) => {
  // This checkout has a Node of its own only if an old one has installed it.
  const checkout = await copiedCheckout(t)
  await mkdir(join(checkout, 'node_modules/.bin'))
  await symlink(process.execPath, join(checkout, 'node_modules/.bin/node'))
  const launch = (t: TestContext, args: readonly string[]) =>
    running(t, args, OLD, join(checkout, 'packages/tools/cli/bin/halley.js'))
  const startNode = async (t: TestContext) => {
    const node = launch(t, [
      'start',
      '--data',
      join(temporaryFolder(t), 'd'),
      '--http',
      '127.0.0.1:0',
      '--json'
    ])
    await node.says('"started"')
    return node
  }

  await t.test('the launcher starts the Node of the checkout', async (t) => {
    assert.equal((await launch(t, ['get']).ended).code, 2)
    const trying = launch(t, ['try', GREETING])
    await trying.says('Hello world!')
    assert.equal((await trying.ended).code, 0)
    assert.equal(trying.err, '')
  })

  await t.test('the launcher passes signals and the exit code on', async (t) => {
    const node = await startNode(t)
    node.child.kill('SIGINT')
    assert.deepEqual(await node.ended, { code: 0, signal: null })
    await node.says('"stopped"')
  })

  await t.test('the program ends when its launcher is killed', async (t) => {
    const node = await startNode(t)
    node.child.kill('SIGKILL')
    // `close` comes when nobody holds the node's stdout any more.
    assert.deepEqual(await node.ended, { code: null, signal: 'SIGKILL' })
  })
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
    assert.ok(files.length < 300, `few files: ${files.length}`)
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

/** The sources with the packages of this checkout, but without its cache and its Node. */
async function copiedCheckout(t: TestContext): Promise<string> {
  const checkout = join(temporaryFolder(t), 'checkout')
  for (const part of ['packages', 'sandbox', 'examples', 'docs', 'package.json', 'package-lock.json'])
    await cp(join(CHECKOUT, part), join(checkout, part), { recursive: true })
  const modules = join(checkout, 'node_modules')
  await mkdir(modules)
  for (const name of await readdir(join(CHECKOUT, 'node_modules'))) {
    if (!['@halley', 'halley', '.cache', '.bin'].includes(name))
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
