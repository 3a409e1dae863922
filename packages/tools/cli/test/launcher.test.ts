// Tests the launcher (bin/halley.js), and the bundles of the program that it builds and caches.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { appendFile, cp, mkdir, readdir, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { variableFaults } from '@halley/cli-kit'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { commandsOf } from '../../../../test/manual/reference/commands.ts'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { LAUNCHER, Program } from '../../../../test/support/program.ts'
import { createProgram } from '../src/program.ts'
import { rootCommand } from '../src/root-command.ts'
import { SHORT_COMMANDS } from '../src/run.ts'
import { GREETING, running } from './captured.ts'

const CHECKOUT = fileURLToPath(new URL('../../../..', import.meta.url))

test('the launcher runs the program with its arguments and exit code', async (t) => {
  assert.equal((await running(t, ['--help']).ended).code, 0)
  assert.equal((await running(t, ['get']).ended).code, 2)
  const failing = running(t, ['try', '/nowhere'])
  assert.equal((await failing.ended).code, 1)
  assert.match(failing.err, /^halley: [^\n]+\n$/)
})

const SILENT = { out: assert.fail, err: assert.fail, colour: false }

test('the launcher and the program agree on the short commands', () => {
  const listed = /const SHORT =\s+'(.+)'/.exec(
    readFileSync(new URL('../bin/halley.js', import.meta.url), 'utf8')
  )
  const { commands } = rootCommand({ Short: [...SHORT_COMMANDS.values()] }, SILENT, [])
  const names = commands.map((command) => command.name())
  assert.deepEqual([listed?.[1]?.split(' '), [...SHORT_COMMANDS.keys()]], [names, names])
})

test('a short command knows the variables of all commands', () => {
  const commands = commandsOf(createProgram(SILENT, [])).map(([, command]) => command)
  const variables = commands.flatMap(({ options }) => options.flatMap(({ envVar }) => envVar ?? []))
  const env = Object.fromEntries(variables.map((name) => [name, 'set']))
  for (const command of commands) assert.deepEqual(variableFaults(command, env), [])
})

/**
 * Prints the size of the files that the process has loaded, and whether Node's WebSocket client is
 * among them.
 */
const COUNTING = `let bytes = 0
process.getBuiltinModule('node:module').registerHooks({
  load(url, context, next) {
    const loaded = next(url, context)
    bytes += loaded.source?.length ?? 0
    return loaded
  }
})
process.on('exit', () => console.error(bytes, process.moduleLoadList.some((name) => name.includes('undici'))))`

test('short commands load little code, and the rest on demand', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const counted = ['--import', `data:text/javascript,${encodeURIComponent(COUNTING)}`, LAUNCHER]
  for (const words of [
    ['put', 'a', '--value', '1'],
    ['get', 'a']
  ]) {
    const program = new Program(process.execPath, [...counted, ...words, '--node', gateway.url])
    t.after(() => program.stop('SIGKILL'))
    assert.equal((await program.ended).code, 0, program.err)
    const [bytes, hasWebSocket] = program.err.trim().split(' ')
    assert.ok(Number(bytes) < 400_000, program.err)
    assert.equal(hasWebSocket, 'false')
  }

  const [settings, key] = ['settings.json', 'key.pem'].map((name) =>
    join(temporaryFolder(t), name)
  ) as [string, string]
  await writeFile(settings, JSON.stringify({ node: gateway.url }))
  await writeFile(key, 'no key')
  const put = ['put', 'greeting', '--code', GREETING, '--config', settings]
  const refused = running(t, [...put, '--owner-key', key])
  assert.equal((await refused.ended).code, 1)
  assert.match(refused.err, /^halley: .*key\.pem: .*\n$/)
  const stored = running(t, put)
  assert.equal((await stored.ended).code, 0, stored.err)
})

for (const script of ['packages/tools/cli/bin/halley.js', 'build.js'])
  test(`on an older Node, ${script} ends with one sentence`, () => {
    const older = `Object.defineProperty(process, 'version', { value: 'v25.9.0' })`
    const words = ['--import', `data:text/javascript,${older}`, script, '--help']
    const { status, stdout, stderr } = spawnSync(process.execPath, words, {
      cwd: CHECKOUT,
      encoding: 'utf8'
    })
    const sentence = 'Halley needs Node.js 26 or newer (https://nodejs.org), but this is v25.9.0.\n'
    assert.deepEqual([status, stdout, stderr], [1, '', sentence])
  })

test('the bundle is small, and is built again only when a source has changed', async (t) => {
  const checkout = await copiedCheckout(t)
  const builds = join(checkout, 'node_modules/.cache/halley/program')
  const help = () =>
    spawnSync(process.execPath, [join(checkout, 'packages/tools/cli/bin/halley.js'), '--help'])
  // The second run uses the build of the first.
  for (const count of [1, 1]) {
    const { status, stderr } = help()
    assert.deepEqual([status, stderr.toString()], [0, ''])
    assert.equal((await readdir(builds)).length, count)
  }
  await appendFile(
    join(checkout, 'packages/tools/cli/src/main.ts'),
    '\nprocess.stdout.write("changed")\n'
  )
  assert.match(help().stdout.toString(), /changed/)
  assert.equal((await readdir(builds)).length, 2)
  // A new file is noticed when it is imported, and so are its later changes.
  const added = join(checkout, 'packages/tools/cli/src/added.ts')
  await appendFile(join(checkout, 'packages/tools/cli/src/main.ts'), "import './added.ts'\n")
  for (const text of ['added', 'edited']) {
    await writeFile(added, `process.stdout.write('${text}')`)
    assert.match(help().stdout.toString(), new RegExp(`^${text}`))
  }
  for (const build of await readdir(builds)) {
    // Only `halley serve` loads the modules of an application.
    const isApplication = (file: string) => {
      const map = join(builds, build, file.replace(/(\.map)?$/, '.map'))
      return (
        existsSync(map) &&
        JSON.parse(readFileSync(map, 'utf8')).sources[0]?.includes(
          '/packages/applications/servers/'
        )
      )
    }
    const files = (await readdir(join(builds, build))).filter((file) => !isApplication(file))
    // The applications' files are not counted. But each library that they share with the node
    // splits a chunk, and so does each lazy import. Unbundled, there are thousands of files.
    assert.ok(files.length < 320, `few files: ${files.length}`)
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

/** The sources with the packages of this checkout, but without its cache. */
async function copiedCheckout(t: TestContext): Promise<string> {
  const checkout = join(temporaryFolder(t), 'checkout')
  for (const part of [
    'packages',
    'sandbox',
    'examples',
    'docs',
    'package.json',
    'package-lock.json'
  ])
    await cp(join(CHECKOUT, part), join(checkout, part), { recursive: true })
  const modules = join(checkout, 'node_modules')
  await mkdir(modules)
  for (const name of await readdir(join(CHECKOUT, 'node_modules'))) {
    if (!['@halley', 'halley', '.cache', '.bin'].includes(name))
      await symlink(join(CHECKOUT, 'node_modules', name), join(modules, name))
  }
  // The links to the packages of this repository are relative, so their copies lead into the copied
  // checkout.
  for (const name of ['halley', '@halley'])
    await cp(join(CHECKOUT, 'node_modules', name), join(modules, name), {
      recursive: true,
      verbatimSymlinks: true
    })
  return checkout
}
