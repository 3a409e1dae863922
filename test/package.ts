// `npm run package`: packs Halley, installs it in a new application, and uses it there. The other tests run the sources, so they cannot
// notice a module or a page that the package lacks. It rebuilds `dist`, so nothing else may use this checkout meanwhile.
import { execFileSync } from 'node:child_process'
import { existsSync, globSync, mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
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

using folder = mkdtempDisposableSync(join(tmpdir(), 'halley-package-'))
run(CHECKOUT, 'npm', 'pack', '--silent', '--pack-destination', folder.path)
const tarball = join(folder.path, readdirSync(folder.path)[0] as string)
const app = join(folder.path, 'app')
run(CHECKOUT, process.execPath, 'packages/cli/bin/halley.js', 'init', '--app', app)
run(app, 'npm', 'install', '--no-audit', '--no-fund', tarball)
checkManual(join(app, 'node_modules', manifest.name))
for (const script of ['types', 'test', 'build']) run(app, 'npm', 'run', script)
run(app, process.execPath, 'node_modules/halley-dht/dist/halley.js', 'demo', '--once')

// The optional peers come last, to show that everything above works without them.
const peers = Object.entries(manifest.peerDependencies).map(([name, range]) => `${name}@${range}`)
run(app, 'npm', 'install', '--no-audit', '--no-fund', ...peers)
for (const entry of Object.keys(manifest.exports).filter((name) => !name.endsWith('.json')))
  run(app, process.execPath, '--input-type=module', '--eval', `import '${manifest.name}${entry.slice(1)}'`)
