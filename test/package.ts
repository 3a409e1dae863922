// `npm run package`: packs Halley, installs it in a new application, and uses it there. The other tests run the sources, so they cannot
// notice a module that the package lacks. It rebuilds `dist`, so nothing else may use this checkout meanwhile.
import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import manifest from '../package.json' with { type: 'json' }

const CHECKOUT = join(import.meta.dirname, '..')

function run(cwd: string, command: string, ...words: string[]): void {
  console.log(`── ${command} ${words.join(' ')}`)
  execFileSync(command, words, { cwd, stdio: 'inherit', timeout: 180_000 })
}

using folder = mkdtempDisposableSync(join(tmpdir(), 'halley-package-'))
run(CHECKOUT, 'npm', 'pack', '--silent', '--pack-destination', folder.path)
const tarball = join(folder.path, readdirSync(folder.path)[0] as string)
const app = join(folder.path, 'app')
run(CHECKOUT, process.execPath, 'packages/cli/bin/halley.js', 'init', '--app', app)
run(app, 'npm', 'install', '--no-audit', '--no-fund', tarball)
for (const entry of Object.keys(manifest.exports).filter((name) => !name.endsWith('.json')))
  run(app, process.execPath, '--input-type=module', '--eval', `import '${manifest.name}${entry.slice(1)}'`)
for (const script of ['types', 'test', 'build']) run(app, 'npm', 'run', script)
run(app, process.execPath, 'node_modules/halley-dht/dist/halley.js', 'demo', '--once')
