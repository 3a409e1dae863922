// Tests `halley init` and `halley lab init`: their projects run, and depend on the right copy of
// Halley.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cp, mkdir, readdir, readFile, stat, symlink, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import test, { type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { LAUNCHER } from '../../../../test/support/program.ts'
import { captured } from './captured.ts'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))

/** A folder in which npm has nothing to install, because Node finds all packages from there. */
async function folderWithPackages(t: TestContext): Promise<string> {
  const folder = temporaryFolder(t)
  await symlink(join(ROOT, 'node_modules'), join(folder, 'node_modules'), 'junction')
  return folder
}

test('init makes a project that runs, and passes its test', async (t) => {
  const folder = join(await folderWithPackages(t), 'far', 'word-count')
  const made = await captured('init', folder)
  assert.equal(made.code, 0, made.err)
  assert.match(made.out, /npx halley try word-count\.aso\.ts --watch/)

  const tried = await captured('try', join(folder, 'word-count.aso.ts'), '--json')
  assert.deepEqual(JSON.parse(tried.out).reply, { total: 0, gets: 1 })

  // The project's tests must not inherit this variable, or their test runner would report to ours.
  const { NODE_TEST_CONTEXT: _, ...env } = process.env
  const tested = spawnSync('npm test', { cwd: folder, encoding: 'utf8', env, shell: true })
  assert.equal(tested.status, 0, tested.stdout + tested.stderr)
  assert.match(tested.stdout, /pass 3/)
})

// These tests run only for a release. Each change already compiles the templates as a part of the
// checkout, and the guide's project with its own settings.
for (const command of [['init'], ['lab', 'init']])
  test(`${command.join(' ')} makes a project that compiles [release]`, async (t) => {
    const folder = join(await folderWithPackages(t), 'word-count')
    assert.equal((await captured(...command, folder)).code, 0)
    const checked = spawnSync('npm run --silent types', {
      cwd: folder,
      encoding: 'utf8',
      shell: true
    })
    assert.deepEqual([checked.stdout, checked.status], ['', 0])
  })

test('lab init makes a project whose protocol runs', async (t) => {
  const folder = join(await folderWithPackages(t), 'mine')
  const made = await captured('lab', 'init', folder)
  assert.equal(made.code, 0, made.err)
  assert.match(made.out, /npx halley lab run experiment\.yaml/)

  const file = join(folder, 'experiment.yaml')
  await writeFile(file, (await readFile(file, 'utf8')).replace('seeds: 3', 'seeds: 1'))
  const ran = await captured(
    'lab',
    'run',
    file,
    '--json',
    '--threads',
    '1',
    '--out',
    join(folder, 'results')
  )
  const [kademlia, nearby] = JSON.parse(ran.out).variants.map(
    ({ runs }: { runs: { metrics: Record<string, number> }[] }) => runs[0]?.metrics['latency.mean']
  )
  assert.ok(nearby < 0.8 * kademlia, `${nearby} and ${kademlia}`)
})

test('the project depends on the Halley that made it', async (t) => {
  const folder = join(await folderWithPackages(t), 'word-count')
  await captured('init', folder)
  const { dependencies } = JSON.parse(await readFile(join(folder, 'package.json'), 'utf8'))
  const [, path] = /^file:(.*)$/.exec(dependencies['halley-dht']) ?? []
  assert.equal(resolve(folder, path ?? ''), resolve(ROOT))
})

/** Runs the script `prepare` in a folder with the package's files, and these others. */
async function prepare(t: TestContext, others: string[], env: NodeJS.ProcessEnv = {}) {
  const folder = temporaryFolder(t)
  const manifest = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8'))
  const shipped = manifest.files.filter((path: string) => /^\w.*\.\w+$/.test(path))
  for (const path of [...shipped, ...others]) await cp(join(ROOT, path), join(folder, path))
  await cp(join(ROOT, 'package.json'), join(folder, 'package.json'))
  await mkdir(join(folder, 'dist/program'), { recursive: true })
  const { status, stderr } = spawnSync(process.execPath, ['build.js'], {
    cwd: folder,
    env,
    encoding: 'utf8'
  })
  return { status, stderr, dist: await readdir(join(folder, 'dist')) }
}

test('an installed package stays as it is when npm prepares it again', async (t) => {
  assert.deepEqual(await prepare(t, []), { status: 0, stderr: '', dist: ['program'] })
})

test('a global installation from a git URL, which npm gets wrong, names the way that works', async (t) => {
  const env = { npm_config_global: 'true', _PACOTE_NO_PREPARE_: 'git+file:///halley' }
  const { status, stderr } = await prepare(
    t,
    ['tsconfig.build.json', 'packages/tools/cli/bin/check-node.js'],
    env
  )
  assert.equal(status, 1)
  assert.match(stderr, /npm pack URL/)
})

test('the name of the project replaces that of the template everywhere', async (t) => {
  const folder = join(await folderWithPackages(t), 'word-count')
  const { out } = await captured('init', folder, '--json')
  const { files } = JSON.parse(out)
  assert.deepEqual([...files].sort(), (await readdir(folder)).sort())
  const object = await readFile(join(folder, 'word-count.aso.ts'), 'utf8')
  assert.match(object, /interface WordCount \{/)
  assert.match(
    await readFile(join(folder, 'README.md'), 'utf8'),
    /halley deploy word-count word-count\.aso\.ts/
  )
  assert.doesNotMatch(
    await readFile(join(folder, 'word-count.test.ts'), 'utf8'),
    /'tally'|tally\.aso/
  )
})

test('without a name, init makes an application', async (t) => {
  const cwd = await folderWithPackages(t)
  const made = spawnSync(process.execPath, [LAUNCHER, 'init', '--json'], { cwd, encoding: 'utf8' })
  assert.ok(JSON.parse(made.stdout).files.includes('board.ts'))
  assert.ok((await readdir(join(cwd, 'halley-app/public'))).includes('index.html'))
})

test('each application gets a key of its own, which git ignores', async (t) => {
  const [root, keys] = [await folderWithPackages(t), new Set<string>()]
  for (const kind of ['app', 'react']) {
    await captured('init', join(root, kind), `--${kind}`)
    const key = join(root, kind, 'owner.pem')
    assert.equal((await captured('sign', '--text', 'hello', '--key', key)).code, 0)
    if (process.platform !== 'win32') assert.equal((await stat(key)).mode & 0o777, 0o600)
    assert.match(await readFile(join(root, kind, '.gitignore'), 'utf8'), /^owner\.pem$/m)
    keys.add(await readFile(key, 'utf8'))
  }
  assert.equal(keys.size, 2)
})

test('init never changes existing files', async (t) => {
  const folder = join(temporaryFolder(t), 'mine')
  await mkdir(folder)
  await writeFile(join(folder, 'mine.aso.ts'), 'precious')
  const { code, err } = await captured('init', folder)
  assert.equal(code, 1)
  assert.match(err, /already exists; nothing was changed \(NAME_TAKEN\)$/)
  assert.deepEqual(await readdir(folder), ['mine.aso.ts'])
  assert.equal(await readFile(join(folder, 'mine.aso.ts'), 'utf8'), 'precious')
})

test('a name that is no valid key or file name is wrong usage', async () => {
  for (const name of ['Word Count', '/', 'a.b', '-a'])
    assert.equal((await captured('init', name)).code, 2, name)
})
