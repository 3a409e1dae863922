// `npm run package`: installs Halley in each way that users do, makes an application with it, and uses it there. The other tests run the
// sources, so they cannot notice a module or a page that the package lacks. It rebuilds `dist`, so nothing else may use this checkout
// meanwhile. The git URL gives the last commit.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import manifest from '../package.json' with { type: 'json' }
import { checkLinks } from './architecture/documents.ts'
import { assertNone } from './architecture/packages.ts'

const CHECKOUT = join(import.meta.dirname, '..')

function run(cwd: string, command: string, ...words: string[]): void {
  console.log(`── ${command} ${words.join(' ')}`)
  execFileSync(command, words, { cwd, stdio: 'inherit', timeout: 180_000 })
}

function checkManual(installed: string): void {
  const read = (path: string): string | undefined => {
    if (!existsSync(join(installed, path))) return undefined
    return path.endsWith('.md') ? readFileSync(join(installed, path), 'utf8') : ''
  }
  const pages = globSync('{README.md,{docs,examples,sandbox}/**/*.md}', { cwd: installed })
  assertNone(pages.flatMap((page) => checkLinks(page, read(page)!, read)))
}

const install = (cwd: string, ...words: string[]) =>
  run(cwd, 'npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', ...words)

/** Returns the folder of the installed package. */
function installLocally(name: string, source: string): string {
  const home = join(folder.path, name)
  mkdirSync(home)
  writeFileSync(join(home, 'package.json'), '{}')
  install(home, source)
  return join(home, 'node_modules', manifest.name)
}

/** Makes a project, which must work without the Halley that made it. Returns its folder. */
function init(installed: string, name: string, kind: string): string {
  const files = () => globSync('dist/**', { cwd: installed }).sort()
  const before = files()
  run(folder.path, process.execPath, join(installed, 'dist/halley.js'), 'init', name, kind)
  assert.deepEqual(files(), before, 'the installed package has changed')
  rmSync(installed, { recursive: true })
  const project = join(folder.path, name)
  run(project, 'npm', 'test')
  return project
}

using folder = mkdtempDisposableSync(join(tmpdir(), 'halley-package-'))
run(CHECKOUT, 'npm', 'pack', '--silent', '--pack-destination', folder.path)
const tarball = join(folder.path, readdirSync(folder.path)[0] as string)

const prefix = join(folder.path, 'global')
install(folder.path, '--global', '--prefix', prefix, tarball)
const shop = init(join(prefix, 'lib/node_modules', manifest.name), 'shop', '--react')
run(shop, 'npm', 'run', 'types')

const fromTarball = installLocally('tarball', tarball)
renameSync(tarball, `${tarball}.moved`)
const app = init(fromTarball, 'app', '--app')
checkManual(join(app, 'node_modules', manifest.name))
for (const script of ['types', 'build']) run(app, 'npm', 'run', script)
run(app, process.execPath, 'node_modules/halley-dht/dist/halley.js', 'demo', '--once')

// The optional peers come last, to show that everything above works without them.
install(app, ...Object.entries(manifest.peerDependencies).map(([name, range]) => `${name}@${range}`))
for (const entry of Object.keys(manifest.exports).filter((name) => !name.endsWith('.json')))
  run(app, process.execPath, '--input-type=module', '--eval', `import '${manifest.name}${entry.slice(1)}'`)

init(installLocally('git', `git+${pathToFileURL(CHECKOUT)}`), 'notes', '--app')
