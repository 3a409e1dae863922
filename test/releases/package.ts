// `npm run package`: installs Halley in each way that users do, makes projects with it, and uses it
// there. The other tests run the sources, so they do not notice a file that the package lacks.
//
// All work is done in a temporary copy of the checkout, which includes uncommitted changes.
//
//   --tarball   installs only the tarball, into a project; the git URL and the global installation
//               take half of the time
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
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
import { delimiter, dirname, join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import examples from '../../examples/package.json' with { type: 'json' }
import manifest from '../../package.json' with { type: 'json' }
import template from '../../packages/tools/cli/template/app/package.json' with { type: 'json' }
import { checkLinks } from '../architecture/documents.ts'
import { assertNone } from '../architecture/packages.ts'
import { commandsOf, pageOf, ROOT, sectionWith } from '../manual/pages/blocks.ts'

const INSTALL = ['install', '--no-audit', '--no-fund', '--prefer-offline']
const INSTALLED = join('node_modules', manifest.name)
const NATIVE = ['esbuild', 'lmdb', 'udx-native'] as const
/** Only ends a command that hangs. Other tests may keep all cores busy. */
const LIMIT_MS = 20 * 60_000

/**
 * The environment of a user, who has none of the checkout's programs, and has made no choice of a
 * compile cache.
 */
const ENVIRONMENT = {
  ...process.env,
  PATH: [dirname(process.execPath), ...process.env.PATH!.split(delimiter)]
    .filter((path) => !path.startsWith(ROOT))
    .join(delimiter),
  NODE_COMPILE_CACHE: undefined,
  NODE_DISABLE_COMPILE_CACHE: undefined
}

const isOnlyTarball = process.argv.includes('--tarball')
const folder = mkdtempSync(join(tmpdir(), 'halley-package-'))
try {
  const checkout = copyCheckout()

  // The projects below this folder use its packages. Installing them again for each project would
  // also build Halley again from git.
  const home = join(folder, 'home')
  mkdirSync(home)
  writeFileSync(
    join(home, 'package.json'),
    JSON.stringify({ type: 'module', devDependencies: template.devDependencies })
  )
  if (!isOnlyTarball) checkFromGit(home, checkout)
  const tarball = pack(checkout)
  checkFromTarball(home, tarball)
  checkWeight(home)
  checkManual(home)
  checkLintThread(home)
  checkStart(home)
  checkCompileCache(home)
  checkOneLibp2p(home)
  checkBundles(home)
  // The optional peers come last, to show that everything above works without them.
  checkEntries(home)
  checkExamples(home)

  if (!isOnlyTarball) checkGlobal(tarball)
} finally {
  rmSync(folder, { recursive: true, force: true })
}

/** Returns the output. @throws AssertionError if the command fails */
function run(cwd: string, command: string, ...words: string[]): string {
  console.log(`── ${relative(folder, cwd) || '.'}: ${command} ${words.join(' ')}`)
  const options = {
    cwd,
    env: ENVIRONMENT,
    encoding: 'utf8',
    timeout: LIMIT_MS,
    maxBuffer: 2 ** 26
  } as const
  const { status, error, stdout, stderr } = spawnSync(command, words, options)
  assert.equal(status, 0, `${command} failed: ${error?.message ?? ''}\n${stdout}${stderr}`)
  return stdout
}

/** Runs tests, of which at least one has to pass. */
function runTests(cwd: string, command: string, ...words: string[]): void {
  assert.match(run(cwd, command, ...words), /\bpass [1-9]/)
}

/**
 * Makes a project with the package in `installed`. Returns its folder, and where its Halley comes
 * from.
 */
function init(installed: string, parent: string, name: string, ...kind: string[]) {
  const files = () => globSync('dist/**', { cwd: installed }).sort()
  const before = files()
  run(parent, 'node', join(installed, 'dist/halley.js'), 'init', name, ...kind)
  assert.deepEqual(files(), before, 'the installed package has changed')
  const project = join(parent, name)
  const { dependencies } = JSON.parse(readFileSync(join(project, 'package.json'), 'utf8'))
  return { project, origin: dependencies[manifest.name] as string }
}

/** Returns the folder of a new repository with the files and the packages of the checkout. */
function copyCheckout(): string {
  const copy = join(folder, 'checkout')
  const files = run(ROOT, 'git', 'ls-files', '-z', '--cached', '--others', '--exclude-standard')
  for (const file of files.split('\0'))
    if (file !== '' && existsSync(join(ROOT, file))) cpSync(join(ROOT, file), join(copy, file))
  const author = ['-c', 'user.name=test', '-c', 'user.email=', '-c', 'commit.gpgsign=false']
  run(copy, 'git', 'init', '--quiet')
  run(copy, 'git', 'add', '--all')
  run(copy, 'git', ...author, 'commit', '--quiet', '--no-verify', '--message', 'copy')
  cpSync(join(ROOT, 'node_modules'), join(copy, 'node_modules'), {
    recursive: true,
    verbatimSymlinks: true,
    filter: (path) => path !== join(ROOT, 'node_modules/.cache')
  })
  return copy
}

/** Returns the path of the tarball. */
function pack(checkout: string): string {
  run(checkout, 'npm', 'pack', '--pack-destination', folder)
  assert.ok(!existsSync(join(checkout, 'dist/program')), 'the checkout no longer runs its sources')
  return join(folder, `${manifest.name}-${manifest.version}.tgz`)
}

function checkFromGit(home: string, checkout: string): void {
  const url = `git+${pathToFileURL(checkout)}#${run(checkout, 'git', 'rev-parse', 'HEAD').trim()}`
  run(home, 'npm', ...INSTALL, url)
  const { project, origin } = init(join(home, INSTALLED), home, 'notes', '--app')
  assert.equal(origin, url)
  runTests(project, 'npm', 'test')
  for (const script of ['types', 'build']) run(project, 'npm', 'run', script)
}

function checkFromTarball(home: string, tarball: string): void {
  run(home, 'npm', ...INSTALL, tarball)
  const { project, origin } = init(join(home, INSTALLED), home, 'counter')
  assert.match(origin, /^file:vendor\//)
  assert.ok(existsSync(join(project, origin.slice('file:'.length))))
  runTests(project, 'npm', 'test')
  run(project, 'node', join(home, INSTALLED, 'dist/halley.js'), 'demo', '--once')
}

/** Users get no source maps, and no second copy of what the command has bundled. */
function checkWeight(home: string): void {
  const needless = [`${INSTALLED}/dist/**/*.map`, 'node_modules/{fastify,prom-client}']
  assert.deepEqual(globSync(needless, { cwd: home }), [])
  assert.match(
    readFileSync(join(home, INSTALLED, 'dist/chunks/LICENSES.txt'), 'utf8'),
    /^── cborg$/m
  )
  assert.match(
    readFileSync(join(home, INSTALLED, 'dist/program/LICENSES.txt'), 'utf8'),
    /^── fastify$/m
  )
}

/**
 * The links of the installed manual lead somewhere, and the tests that it tells readers to save
 * pass.
 */
function checkManual(home: string): void {
  const installed = join(home, INSTALLED)
  const read = (path: string): string | undefined => {
    if (!existsSync(join(installed, path))) return undefined
    return path.endsWith('.md') ? readFileSync(join(installed, path), 'utf8') : ''
  }
  const pages = globSync('{*.md,{benchmarks,docs,examples,packages,sandbox}/**/*.md}', {
    cwd: installed
  })
  assertNone(pages.flatMap((page) => checkLinks(page, read(page)!, read)))

  writeFileSync(join(home, 'seats.ts'), pageOf('docs/build/classes.md').blocks[0]!.text)
  const tests = pageOf('docs/build/testing.md').blocks.filter(({ language }) => language === 'js')
  for (const [at, { text }] of tests.entries())
    writeFileSync(join(home, `manual-${at}.test.mjs`), text)
  runTests(home, 'node', '--test', '--test-concurrency=1', 'manual-*.test.mjs')
}

/**
 * A node lints a larger program in a thread, whose code the library and the command each have to
 * find.
 */
function checkLintThread(home: string): void {
  const code = `export default { onPut() { globalThis.n = 1 } }${' '.repeat(5_000)}`
  const program = `import { createNode } from '${manifest.name}'
    const node = await createNode({ n: 1, r: 1, w: 1 })
    console.log((await node.put('key', { code: process.argv[1] })).warnings)
    await node.stop()`
  assert.match(
    run(home, 'node', '--input-type=module', '--eval', program, code),
    /changes globalThis/
  )
  assert.ok(existsSync(join(home, INSTALLED, 'dist/program/lint-thread.mjs')))
}

/**
 * The package's chunks keep apart what the sources do (test/networks/libp2p/light-start.test.ts).
 * The import loads no other package, because the compile cache is not enabled yet.
 */
function checkStart(home: string): void {
  const program = `process.getBuiltinModule('node:module').registerHooks({
      load: (url, context, next) => (url.startsWith('file:') && console.log(url), next(url, context))
    })
    const { createNode } = await import('${manifest.name}')
    console.log()
    await (await createNode({ visitor: true })).stop()`
  const output = run(home, 'node', '--input-type=module', '--eval', program)
  const isOwn = (url: string) => url.includes(`/node_modules/${manifest.name}/dist/`)
  const [atImport = ''] = output.split('\n\n')
  assert.deepEqual(
    atImport.split('\n').filter((url) => !isOwn(url)),
    []
  )
  const urls = output.split('\n').filter((line) => line !== '')
  // It takes about 690 if npm installs `uint8arrays` once for each package of libp2p
  // (DEPENDENCIES.md).
  assert.ok(
    urls.length < 660,
    `a visiting node loads ${urls.length} modules, which makes its start slow`
  )
  const loaded = urls
    .filter(isOwn)
    .map((url) => readFileSync(new URL(url), 'utf8'))
    .join()
  const chunks = globSync(join(home, INSTALLED, 'dist/{chunks,packages,sandbox}/**/*.js'))
  const all = chunks.map((path) => readFileSync(path, 'utf8')).join()
  // Of Raft, the sandbox, and the compiler's parser.
  for (const name of [/\bvar Raft=/, /\bvar Machine=/, /UnexpectedReservedWord/]) {
    assert.ok(name.test(all), `no chunk has ${name}`)
    assert.ok(!name.test(loaded), `a visiting node loads ${name}`)
  }
}

/**
 * A node keeps its compiled code inside the package, unless the program decides otherwise or
 * forbids it.
 */
function checkCompileCache(home: string): void {
  const cache = join(home, INSTALLED, '.cache')
  const start = `import { createNode } from '${manifest.name}'
    import { enableCompileCache, getCompileCacheDir } from 'node:module'
    if (process.argv[2]) enableCompileCache(process.argv[2])
    const node = await createNode({ visitor: true })
    console.log(getCompileCacheDir() ?? 'none')`
  writeFileSync(join(home, 'start.js'), `${start}; await node.stop()`)
  const cacheOf = (...words: string[]) => run(home, 'env', ...words).trim()
  const chosen = join(folder, 'chosen')

  assert.equal(dirname(cacheOf('node', 'start.js')), cache)
  rmSync(cache, { recursive: true })
  assert.equal(dirname(cacheOf('node', 'start.js', chosen)), chosen)
  assert.equal(dirname(cacheOf(`NODE_COMPILE_CACHE=${chosen}`, 'node', 'start.js')), chosen)
  assert.equal(cacheOf('NODE_DISABLE_COMPILE_CACHE=1', 'node', 'start.js'), 'none')
  assert.equal(
    cacheOf('node', '--permission', '--allow-fs-read=*', '--allow-net', 'start.js'),
    'none'
  )
  assert.equal(cacheOf('node', bundle(home, 'start.js')), 'none')
  assert.ok(!existsSync(cache))

  // Not even root can create a folder where a file is.
  writeFileSync(cache, '')
  assert.equal(cacheOf('node', 'start.js'), 'none')
  rmSync(cache)

  const count = `console.log(process.getBuiltinModule('node:fs').readdirSync(getCompileCacheDir()).length)`
  writeFileSync(join(home, 'count.js'), `${start}; ${count}; await node.stop()`)
  const [, saved] = run(home, 'node', 'count.js').split('\n')
  assert.ok(Number(saved) > 300, `only ${saved} modules are saved while the node runs`)

  rmSync(cache, { recursive: true })
  run(home, 'node', join(INSTALLED, 'dist/halley.js'), '--help')
  assert.ok(existsSync(cache), 'the command uses the same folder')
}

/**
 * A node's peer ids, addresses, errors, chunks and CIDs are of the program's classes, and the
 * program can add formats of addresses. That holds for visiting nodes and in a bundle too.
 */
function checkOneLibp2p(home: string): void {
  const program = `import assert from 'node:assert/strict'
    import { TypedEventEmitter, UnsupportedProtocolError } from '@libp2p/interface'
    import { peerIdFromString } from '@libp2p/peer-id'
    import { StreamClosedError } from '@libp2p/utils'
    import { multiaddr, registry } from '@multiformats/multiaddr'
    import { createNode } from '${manifest.name}'
    import { CID } from 'multiformats/cid'
    import { Uint8ArrayList } from 'uint8arraylist'
    const ben = await createNode({ visitor: true })
    const cat = await createNode()
    const connection = await ben.libp2p.dial(multiaddr(cat.addresses()[0]))
    assert.equal(connection.remotePeer.constructor, peerIdFromString(cat.id).constructor)
    assert.equal(connection.remoteAddr.constructor, multiaddr().constructor)
    assert.ok(connection.remotePeer.toCID() instanceof CID)
    assert.ok(ben.libp2p instanceof TypedEventEmitter)
    await assert.rejects(connection.newStream('/none/1'), UnsupportedProtocolError)
    const stream = await connection.newStream('/ipfs/ping/1.0.0')
    assert.ok(stream.readBuffer instanceof Uint8ArrayList)
    await stream.close()
    await assert.rejects(stream.onDrain(), StreamClosedError)

    registry.addProtocol({ code: 2059, name: 'pigeon' })
    const dialFilter = (addresses) => addresses.filter((address) => String(address).includes('/pigeon'))
    const unused = { dial() {}, createListener() {}, listenFilter: () => [] }
    const pigeons = () => ({ ...unused, [Symbol.toStringTag]: 'pigeons', dialFilter })
    const ann = await createNode({ transports: [pigeons], announce: ['/ip4/127.0.0.1/tcp/1/pigeon'] })
    assert.match(ann.addresses()[0], /pigeon/)
    await Promise.all([ann, ben, cat].map((node) => node.stop()))
    console.log('same')`
  writeFileSync(join(home, 'pigeons.js'), program)
  for (const file of ['pigeons.js', bundle(home, 'pigeons.js')])
    assert.equal(run(home, 'node', file), 'same\n')
}

/** Returns the path of the bundle. */
function bundle(home: string, file: string): string {
  const flags = ['--bundle', '--platform=node', '--format=esm', '--outdir=out']
  run(home, 'npx', 'esbuild', file, ...flags, ...NATIVE.map((name) => `--external:${name}`))
  const path = join('out', file)
  // Such a call fails in an ES module, but only when it is reached, as with the option `mdns`.
  assert.equal(/\b__require\(".*/.exec(readFileSync(join(home, path), 'utf8'))?.[0], undefined)
  return path
}

/**
 * The manual's command bundles a program, which then runs where no package is installed, and also
 * beside the native ones.
 */
function checkBundles(home: string): void {
  const page = pageOf('docs/build/shipping.md')
  for (const name of NATIVE)
    assert.ok(
      page.text.includes(`\`${name}@${manifest.dependencies[name]}\``),
      `the version of ${name}`
    )
  const [, ...command] = commandsOf(sectionWith(page, 'esbuild app.js'))[0]!.split(' ')
  cpSync(join(ROOT, 'test/releases/shipping/program.ts'), join(home, 'program.ts'))
  writeFileSync(join(home, 'app.js'), "import './program.ts'")
  const compile = `import { readObject } from '${manifest.name}/object'; console.log(await readObject('seats.ts'))`
  const compiled = run(home, 'node', '--input-type=module', '--eval', compile)

  const ship = (parent: string, file: string, ...options: string[]) => {
    run(home, 'npx', ...command, ...options)
    const shipped = mkdtempSync(join(parent, 'shipped-'))
    cpSync(join(home, 'out/app.mjs'), join(shipped, file))
    cpSync(join(home, 'seats.ts'), join(shipped, 'seats.ts'))
    writeFileSync(join(shipped, 'seats.js'), compiled)
    const { folder: data, compiler, ...seen } = JSON.parse(run(shipped, 'node', file, shipped))
    assert.deepEqual(seen, { isFound: true, awaited: 1, isLinted: true, booked: [12] })
    return { data, compiler }
  }
  for (const { data, compiler } of [
    ship(folder, 'app.mjs'),
    ship(folder, 'app.cjs', '--format=cjs', '--minify')
  ]) {
    assert.match(data, /^OPEN_FAILED: a data folder needs the package lmdb/)
    assert.match(compiler, /Cannot find (?:package|module) 'esbuild'/)
  }
  const banner =
    "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);"
  assert.deepEqual(ship(home, 'app.mjs', `--banner:js=${banner}`), {
    data: 'works',
    compiler: 'works'
  })
}

function checkEntries(home: string): void {
  run(home, 'npm', ...INSTALL, ...specsOf(manifest.peerDependencies))
  for (const entry of Object.keys(manifest.exports).filter((name) => !name.endsWith('.json')))
    run(home, 'node', '--input-type=module', '--eval', `import '${manifest.name}${entry.slice(1)}'`)
}

/**
 * Loads the scripts of the installed examples, and compares a few cheap ones with their READMEs.
 * They are copied, because Node.js runs no TypeScript in node_modules.
 */
function checkExamples(home: string): void {
  const test = 'examples/test/readmes.test.ts'
  run(home, 'npm', ...INSTALL, ...specsOf(examples.devDependencies))
  cpSync(join(home, INSTALLED, 'examples'), join(home, 'examples'), { recursive: true })
  cpSync(join(ROOT, test), join(home, test))
  runTests(home, 'node', '--test-name-pattern=^(agent|orders|tenants):', test)
  // That test imports the scripts. Started as a command, a script also needs `import.meta.main`.
  assert.match(run(home, 'node', 'examples/seats/run.ts'), /SEAT_TAKEN/)
}

/**
 * A project installs its own packages, and then needs neither the Halley that made it nor the
 * tarball.
 */
function checkGlobal(tarball: string): void {
  const prefix = join(folder, 'global')
  run(folder, 'npm', ...INSTALL, '--global', '--prefix', prefix, tarball)
  rmSync(tarball)
  const { project } = init(join(prefix, 'lib', INSTALLED), folder, 'shop', '--react')
  rmSync(prefix, { recursive: true })
  runTests(project, 'npm', 'test')
  run(project, 'npm', 'run', 'types')
}

function specsOf(ranges: Readonly<Record<string, string>>): string[] {
  return Object.entries(ranges).map(([name, range]) => `${name}@${range}`)
}
