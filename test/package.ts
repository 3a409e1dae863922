// `npm run package`: installs Halley in each way that users do, makes projects with it, and uses it there. The other tests run the sources
// on a recent Node.js, so they notice neither a file that the package lacks nor code that the oldest supported Node.js cannot run.
//
// HALLEY_OLDEST_NODE is the path of that Node.js. The npm beside it is used too. All work is done in a temporary copy of the checkout, which
// includes uncommitted changes.
//
//   --tarball   installs only the tarball, into a project; the git URL and the global installation take half of the time
import assert from 'node:assert/strict'
import { type SpawnSyncReturns, spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join, relative, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import examples from '../examples/package.json' with { type: 'json' }
import manifest from '../package.json' with { type: 'json' }
import template from '../packages/tools/cli/template/app/package.json' with { type: 'json' }
import { checkLinks } from './architecture/documents.ts'
import { assertNone } from './architecture/packages.ts'
import { commandsOf, pageOf, ROOT, sectionWith } from './pages/blocks.ts'

/** The major version in `engines`. */
const OLDEST = /\d+/.exec(manifest.engines.node)![0]
const INSTALL = ['install', '--no-audit', '--no-fund', '--prefer-offline']
const INSTALLED = join('node_modules', manifest.name)
/** Only ends a command that hangs. Other tests may keep all cores busy. */
const LIMIT_MS = 20 * 60_000

/** Runs commands as a user who has only this Node.js, and none of the checkout's programs. */
class Terminal {
  readonly node: string
  readonly #env: NodeJS.ProcessEnv

  constructor(node: string) {
    const others = (process.env.PATH ?? '').split(delimiter).filter((path) => !path.startsWith(ROOT))
    this.node = node
    this.#env = { ...process.env, PATH: [dirname(node), ...others].join(delimiter) }
  }

  /** Returns the output. @throws AssertionError if the command fails */
  run(cwd: string, command: string, ...words: string[]): string {
    console.log(`── ${relative(folder, cwd) || '.'}: ${command} ${words.join(' ')}`)
    const options = { cwd, env: this.#env, encoding: 'utf8', timeout: LIMIT_MS, maxBuffer: 2 ** 26 } as const
    const { status, error, stdout, stderr } = spawnSync(command, words, options)
    assert.equal(status, 0, `${command} failed: ${error?.message ?? ''}\n${stdout}${stderr}`)
    return stdout
  }

  /** Runs tests, of which at least one has to pass. */
  test(cwd: string, command: string, ...words: string[]): void {
    assert.match(this.run(cwd, command, ...words), /\bpass [1-9]/)
  }

  /** Makes a project with the package in `installed`. Returns the project's folder, and where its own Halley comes from. */
  init(installed: string, parent: string, name: string, ...kind: string[]) {
    const files = () => globSync('dist/**', { cwd: installed }).sort()
    const before = files()
    this.run(parent, 'node', join(installed, 'dist/halley.js'), 'init', name, ...kind)
    assert.deepEqual(files(), before, 'the installed package has changed')
    const project = join(parent, name)
    const { dependencies } = JSON.parse(readFileSync(join(project, 'package.json'), 'utf8'))
    return { project, origin: dependencies[manifest.name] as string }
  }
}

const isOnlyTarball = process.argv.includes('--tarball')
const folder = mkdtempSync(join(tmpdir(), 'halley-package-'))
try {
  const recent = new Terminal(process.execPath)
  const oldest = findOldest()
  const checkout = copyCheckout(recent)
  checkWithoutInstaller(oldest, checkout)

  // The projects below this folder use its packages. Installing them again for each project would also build Halley again from git.
  const home = join(folder, 'home')
  mkdirSync(home)
  writeFileSync(
    join(home, 'package.json'),
    JSON.stringify({ type: 'module', devDependencies: template.devDependencies })
  )
  if (!isOnlyTarball) checkFromGit(oldest, home, checkout)
  const tarball = pack(recent, checkout)
  checkFromTarball(oldest, home, tarball)
  checkWeight(home)
  checkManual(oldest, home)
  checkLintThread(oldest, home)
  checkStart(oldest, home)
  checkSharedLibraries(oldest, home)
  checkInstalledLibp2p(oldest, home)
  checkBundles(oldest, home)
  // The optional peers come last, to show that everything above works without them.
  checkEntries(oldest, home)
  checkExamples(oldest, home)

  if (!isOnlyTarball) checkGlobal(recent, tarball)
} finally {
  rmSync(folder, { recursive: true, force: true })
}

function findOldest(): Terminal {
  const terminal = new Terminal(resolve(process.env.HALLEY_OLDEST_NODE || process.execPath))
  const version = terminal.run(folder, 'node', '--version').trim()
  if (existsSync(terminal.node) && version.startsWith(`v${OLDEST}.`)) {
    console.log(
      `The oldest Node.js is ${version}, with npm ${terminal.run(folder, 'npm', '--version').trim()}.`
    )
    return terminal
  }
  throw new Error(`${terminal.node} is not Node.js ${OLDEST}, on which the package has to be tried. Set HALLEY_OLDEST_NODE to the path of one:
  micromamba create --yes --prefix /tmp/node${OLDEST} --channel conda-forge 'nodejs${manifest.engines.node},<${Number(OLDEST) + 1}'
  HALLEY_OLDEST_NODE=/tmp/node${OLDEST}/bin/node npm run package
https://nodejs.org/dist has every version, too.`)
}

/** Returns the folder of a new repository with the files of the checkout, and with its packages but not its Node.js. */
function copyCheckout(terminal: Terminal): string {
  const copy = join(folder, 'checkout')
  const files = terminal.run(ROOT, 'git', 'ls-files', '-z', '--cached', '--others', '--exclude-standard')
  for (const file of files.split('\0'))
    if (file !== '' && existsSync(join(ROOT, file))) cpSync(join(ROOT, file), join(copy, file))
  const author = ['-c', 'user.name=test', '-c', 'user.email=', '-c', 'commit.gpgsign=false']
  terminal.run(copy, 'git', 'init', '--quiet')
  terminal.run(copy, 'git', 'add', '--all')
  terminal.run(copy, 'git', ...author, 'commit', '--quiet', '--no-verify', '--message', 'copy')
  cpSync(join(ROOT, 'node_modules'), join(copy, 'node_modules'), {
    recursive: true,
    verbatimSymlinks: true,
    filter: (path) => !/^node_modules.(?:\.node|\.cache|\.bin.node$)/.test(relative(ROOT, path))
  })
  return copy
}

/** A checkout that cannot get a newer Node.js is installed all the same. Only `npm test` refuses, and says why. */
function checkWithoutInstaller({ node }: Terminal, checkout: string): void {
  const script = (name: 'prepare' | 'pretest'): SpawnSyncReturns<string> => {
    const env = { PATH: '', npm_lifecycle_event: name }
    return spawnSync(node, manifest.scripts[name].split(' ').slice(1), {
      cwd: checkout,
      env,
      encoding: 'utf8'
    })
  }
  const [installing, testing] = [script('prepare'), script('pretest')]
  assert.equal(installing.status, 0, installing.stderr)
  assert.equal(testing.status, 1, testing.stderr)
  assert.match(testing.stderr, /tests and benchmarks need Node 26.*no micromamba, mamba or conda/s)
}

/** Returns the path of the tarball. */
function pack(terminal: Terminal, checkout: string): string {
  terminal.run(checkout, 'npm', 'pack', '--pack-destination', folder)
  assert.ok(!existsSync(join(checkout, 'dist/program')), 'the checkout no longer runs its sources')
  return join(folder, `${manifest.name}-${manifest.version}.tgz`)
}

function checkFromGit(terminal: Terminal, home: string, checkout: string): void {
  const url = `git+${pathToFileURL(checkout)}#${terminal.run(checkout, 'git', 'rev-parse', 'HEAD').trim()}`
  terminal.run(home, 'npm', ...INSTALL, url)
  const { project, origin } = terminal.init(join(home, INSTALLED), home, 'notes', '--app')
  assert.equal(origin, url)
  terminal.test(project, 'npm', 'test')
  for (const script of ['types', 'build']) terminal.run(project, 'npm', 'run', script)
}

function checkFromTarball(terminal: Terminal, home: string, tarball: string): void {
  terminal.run(home, 'npm', ...INSTALL, tarball)
  const { project, origin } = terminal.init(join(home, INSTALLED), home, 'counter')
  assert.match(origin, /^file:vendor\//)
  assert.ok(existsSync(join(project, origin.slice('file:'.length))))
  terminal.test(project, 'npm', 'test')
  terminal.run(project, 'node', join(home, INSTALLED, 'dist/halley.js'), 'demo', '--once')
}

/** Users get no source maps, and no second copy of what the command has bundled. */
function checkWeight(home: string): void {
  const needless = [`${INSTALLED}/dist/**/*.map`, 'node_modules/{fastify,prom-client}']
  assert.deepEqual(globSync(needless, { cwd: home }), [])
  assert.match(
    readFileSync(join(home, INSTALLED, 'dist/chunks/LICENSES.txt'), 'utf8'),
    /^── @noble\/curves$/m
  )
  assert.match(readFileSync(join(home, INSTALLED, 'dist/program/LICENSES.txt'), 'utf8'), /^── fastify$/m)
}

/** The links of the installed manual lead somewhere, and the tests that it tells readers to save pass. */
function checkManual(terminal: Terminal, home: string): void {
  const installed = join(home, INSTALLED)
  const read = (path: string): string | undefined => {
    if (!existsSync(join(installed, path))) return undefined
    return path.endsWith('.md') ? readFileSync(join(installed, path), 'utf8') : ''
  }
  const pages = globSync('{*.md,{benchmarks,docs,examples,packages,sandbox}/**/*.md}', { cwd: installed })
  assertNone(pages.flatMap((page) => checkLinks(page, read(page)!, read)))

  writeFileSync(join(home, 'seats.ts'), pageOf('docs/build/classes.md').blocks[0]!.text)
  const tests = pageOf('docs/build/testing.md').blocks.filter(({ language }) => language === 'js')
  for (const [at, { text }] of tests.entries()) writeFileSync(join(home, `manual-${at}.test.mjs`), text)
  terminal.test(home, 'node', '--test', '--test-concurrency=1', 'manual-*.test.mjs')
}

/** A node lints a larger program in a thread, whose code the library and the command each have to find. */
function checkLintThread(terminal: Terminal, home: string): void {
  const code = `let n = 0; export default { onPut() { n++ } }${' '.repeat(5_000)}`
  const program = `import { createNode } from '${manifest.name}'
    const node = await createNode({ n: 1, r: 1, w: 1 })
    console.log((await node.put('key', { code: process.argv[1] })).warnings)
    await node.stop()`
  assert.match(terminal.run(home, 'node', '--input-type=module', '--eval', program, code), /changes n\b/)
  assert.ok(existsSync(join(home, INSTALLED, 'dist/program/lint-thread.mjs')))
}

/** The package's chunks keep apart what the sources do (test/libp2p/light-start.test.ts), and a visiting node loads few modules. */
function checkStart(terminal: Terminal, home: string): void {
  const program = `process.getBuiltinModule('node:module').registerHooks({
      load: (url, context, next) => (url.startsWith('file:') && console.log(url), next(url, context))
    })
    const { createNode } = await import('${manifest.name}')
    await (await createNode({ visitor: true })).stop()`
  const urls = terminal.run(home, 'node', '--input-type=module', '--eval', program).trim().split('\n')
  assert.ok(urls.length < 120, `a visiting node loads ${urls.length} modules, which makes its start slow`)
  const loaded = urls.map((url) => readFileSync(new URL(url), 'utf8')).join()
  const chunks = globSync(join(home, INSTALLED, 'dist/{chunks,packages,sandbox}/**/*.js'))
  const all = chunks.map((path) => readFileSync(path, 'utf8')).join()
  // Of Raft, the sandbox, and the compiler's parser.
  for (const name of [/\bvar Raft=/, /\bvar Machine=/, /UnexpectedReservedWord/]) {
    assert.ok(name.test(all), `no chunk has ${name}`)
    assert.ok(!name.test(loaded), `a visiting node loads ${name}`)
  }
}

/** In a bundle, the node has its own copy of libp2p. A program's modules still recognise its errors, chunks and CIDs, and can add formats of addresses. */
function checkSharedLibraries(terminal: Terminal, home: string): void {
  const program = `import { TypedEventEmitter, UnsupportedProtocolError } from '@libp2p/interface'
    import { multiaddr, registry } from '@multiformats/multiaddr'
    import { createNode } from '${manifest.name}'
    import { CID } from 'multiformats/cid'
    import { Uint8ArrayList } from 'uint8arraylist'
    registry.addProtocol({ code: 2059, name: 'pigeon' })
    const dialFilter = (addresses) => addresses.filter((address) => String(address).includes('/pigeon'))
    const unused = { dial() {}, createListener() {}, listenFilter: () => [] }
    const pigeons = () => ({ ...unused, [Symbol.toStringTag]: 'pigeons', dialFilter })
    const ann = await createNode({ transports: [pigeons], announce: ['/ip4/127.0.0.1/tcp/1/pigeon'] })
    const [ben, cat] = [await createNode(), await createNode()]
    const connection = await ben.libp2p.dial(multiaddr(cat.addresses()[0]))
    const refusal = await connection.newStream('/none/1').catch((error) => error)
    const stream = await connection.newStream('/ipfs/ping/1.0.0')
    const hasSameLists = stream.readBuffer instanceof Uint8ArrayList
    console.log(ann.addresses()[0].includes('/pigeon'), refusal instanceof UnsupportedProtocolError, hasSameLists)
    console.log(ben.libp2p instanceof TypedEventEmitter, connection.remotePeer.toCID() instanceof CID)
    stream.abort(new Error('done'))
    await Promise.all([ann, ben, cat].map((node) => node.stop()))`
  writeFileSync(join(home, 'pigeons.js'), program)
  const flags = ['--bundle', '--platform=node', '--format=esm', '--outfile=out/pigeons.js']
  const native = ['esbuild', 'lmdb', 'udx-native'].map((name) => `--external:${name}`)
  terminal.run(home, 'npx', 'esbuild', 'pigeons.js', ...flags, ...native)
  for (const file of ['pigeons.js', 'out/pigeons.js'])
    assert.equal(terminal.run(home, 'node', file), 'true true true\ntrue true\n', file)
}

/** A node runs on the installed libraries, whose objects are of the project's classes, unless it visits and the project has no use for them. */
function checkInstalledLibp2p(terminal: Terminal, home: string): void {
  const program = `import { once } from 'node:events'
    import { isDeepStrictEqual } from 'node:util'
    import { peerIdFromString } from '@libp2p/peer-id'
    import { StreamClosedError } from '@libp2p/utils'
    import { multiaddr } from '@multiformats/multiaddr'
    import { createNode, HalleyError } from '${manifest.name}'
    const ben = await createNode({ n: 1, ...JSON.parse(process.argv[1]) })
    const ann = await createNode({ n: 1 })
    const connection = await ben.libp2p.dial(multiaddr(ann.addresses()[0]))
    const stream = await connection.newStream('/ipfs/ping/1.0.0')
    await stream.close()
    const id = peerIdFromString(ann.id)
    // A peer id caches its text.
    id.toString()
    const hasSameClasses = [
      isDeepStrictEqual(connection.remotePeer, id),
      isDeepStrictEqual(connection.remoteAddr, multiaddr(String(connection.remoteAddr))),
      (await stream.onDrain().catch((error) => error)) instanceof StreamClosedError
    ]
    const [here, there] = [await ann.topics.join('chat'), await ben.topics.join('chat')]
    await Promise.all([once(here, 'peer'), once(there, 'peer')])
    console.log(...hasSameClasses, (await ben.get('').catch((error) => error)) instanceof HalleyError)
    await Promise.all([ann.stop(), ben.stop()])`
  const path = join(home, 'package.json')
  const original = readFileSync(path, 'utf8')
  for (const [fields, options, isInstalled] of [
    [{}, { visitor: true }, false],
    [{}, {}, true],
    [{}, { visitor: true, services: {} }, true],
    [{ peerDependencies: { '@libp2p/peer-id': '*' } }, { visitor: true }, true],
    [{ dependencies: {}, devDependencies: {} }, { visitor: true }, true]
  ] as const) {
    writeFileSync(path, JSON.stringify({ ...JSON.parse(original), ...fields }))
    const said = terminal.run(home, 'node', '--input-type=module', '--eval', program, JSON.stringify(options))
    assert.equal(
      said,
      `${isInstalled} ${isInstalled} ${isInstalled} true\n`,
      JSON.stringify([fields, options])
    )
  }
  writeFileSync(path, original)
}

/** The manual's command bundles a program, which then runs where no package is installed, and also beside the native ones. */
function checkBundles(terminal: Terminal, home: string): void {
  const page = pageOf('docs/build/shipping.md')
  for (const name of ['esbuild', 'lmdb', 'udx-native'] as const)
    assert.ok(page.text.includes(`\`${name}@${manifest.dependencies[name]}\``), `the version of ${name}`)
  const [, ...command] = commandsOf(sectionWith(page, 'esbuild app.js'))[0]!.split(' ')
  cpSync(join(ROOT, 'test/shipping/program.ts'), join(home, 'program.ts'))
  writeFileSync(join(home, 'app.js'), "import './program.ts'")
  const compile = `import { readObject } from '${manifest.name}/object'; console.log(await readObject('seats.ts'))`
  const compiled = terminal.run(home, 'node', '--input-type=module', '--eval', compile)

  const run = (parent: string, file: string, ...options: string[]) => {
    terminal.run(home, 'npx', ...command, ...options)
    const shipped = mkdtempSync(join(parent, 'shipped-'))
    cpSync(join(home, 'out/app.mjs'), join(shipped, file))
    cpSync(join(home, 'seats.ts'), join(shipped, 'seats.ts'))
    writeFileSync(join(shipped, 'seats.js'), compiled)
    const { folder: data, compiler, ...seen } = JSON.parse(terminal.run(shipped, 'node', file, shipped))
    assert.deepEqual(seen, { isFound: true, awaited: 1, isLinted: true, booked: [12] })
    return { data, compiler }
  }
  for (const { data, compiler } of [
    run(folder, 'app.mjs'),
    run(folder, 'app.cjs', '--format=cjs', '--minify')
  ]) {
    assert.match(data, /^OPEN_FAILED: a data folder needs the package lmdb/)
    assert.match(compiler, /Cannot find (?:package|module) 'esbuild'/)
  }
  const banner =
    "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);"
  assert.deepEqual(run(home, 'app.mjs', `--banner:js=${banner}`), { data: 'works', compiler: 'works' })
}

function checkEntries(terminal: Terminal, home: string): void {
  terminal.run(home, 'npm', ...INSTALL, ...specsOf(manifest.peerDependencies))
  for (const entry of Object.keys(manifest.exports).filter((name) => !name.endsWith('.json')))
    terminal.run(home, 'node', '--input-type=module', '--eval', `import '${manifest.name}${entry.slice(1)}'`)
}

/**
 * Loads the scripts of the installed examples, and compares a few cheap ones with their READMEs. They are copied, because Node.js runs no
 * TypeScript in node_modules.
 */
function checkExamples(terminal: Terminal, home: string): void {
  const test = 'examples/test/readmes.test.ts'
  terminal.run(home, 'npm', ...INSTALL, ...specsOf(examples.devDependencies))
  cpSync(join(home, INSTALLED, 'examples'), join(home, 'examples'), { recursive: true })
  cpSync(join(ROOT, test), join(home, test))
  terminal.test(home, 'node', '--test-name-pattern=^(agent|orders|tenants):', test)
  // That test imports the scripts. Started as a command, a script also needs `import.meta.main`.
  assert.match(terminal.run(home, 'node', 'examples/seats/run.ts'), /SEAT_TAKEN/)
}

/** A project installs its own packages, and then needs neither the Halley that made it nor the tarball. */
function checkGlobal(terminal: Terminal, tarball: string): void {
  const prefix = join(folder, 'global')
  terminal.run(folder, 'npm', ...INSTALL, '--global', '--prefix', prefix, tarball)
  rmSync(tarball)
  const { project } = terminal.init(join(prefix, 'lib', INSTALLED), folder, 'shop', '--react')
  rmSync(prefix, { recursive: true })
  terminal.test(project, 'npm', 'test')
  terminal.run(project, 'npm', 'run', 'types')
}

function specsOf(ranges: Readonly<Record<string, string>>): string[] {
  return Object.entries(ranges).map(([name, range]) => `${name}@${range}`)
}
