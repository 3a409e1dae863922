// halley deploy for a whole project, and its dry run, against a real node.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode, type TriedUpgrade } from 'halley'
import { readObject } from 'halley-dht/object'
import { classCode } from '../../../../test/support/class-code.ts'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { captured } from './captured.ts'
import { startProxy } from './proxy.ts'

const account = (more = '') => `import { comet } from 'halley-dht/object'
export default class Account {
  balances: Record<string, number> = {}
  pay(who: string, amount: number) { this.balances[who] = amount }
  note(key: string) { comet.rows.put(key, { text: key }) }
  read() { return this.balances }
  ${more}
}`

async function project(t: TestContext) {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => node.stop()))
  const folder = temporaryFolder(t)
  const save = async (name: string, text: string | Buffer) => {
    await mkdir(dirname(join(folder, name)), { recursive: true })
    await writeFile(join(folder, name), text)
  }
  const deploy = (...args: string[]) => captured('deploy', folder, '--node', gateway.url, ...args)
  const versions = async () =>
    (await node.classes.list()).map(({ name, versions }) => `${name} ${versions.length}`).join(', ')
  return { node, gateway, folder, save, deploy, versions }
}

test('a class that only gains a warning from a later bundler keeps its version', async (t) => {
  const { node, gateway, folder, save, deploy, versions } = await project(t)
  await save(
    'queue.ts',
    'export default class Queue { at = 0; onMerge() { this.at = Date.now() } onUpgrade() {} }'
  )
  const code = await readObject(join(folder, 'queue.ts'))
  const earlier = code.replace(/^\/\/ halley warning: .*\n/m, '')
  assert.notEqual(earlier, code)
  await node.classes.deploy('queue', { code: earlier })
  await node.classes.deploy('queue', { code })
  assert.equal(await versions(), 'queue 1')
  assert.match((await deploy()).out, /^nothing has changed: queue/)

  // A deploy that changes nothing must make no save. `halley undo` would take it instead of the
  // save of the previous deploy.
  const saves = join(folder, '.saves')
  const { code: status, err } = await captured(
    'deploy',
    join(folder, 'queue.ts'),
    '--node',
    gateway.url,
    '--saves',
    saves
  )
  assert.deepEqual([status, existsSync(saves)], [0, false], err)

  // Without the stored code, the command cannot tell that nothing changes, and says why it has no
  // save.
  const proxy = await startProxy(t, gateway.url)
  const refusal = JSON.stringify({
    error: { code: 'EXPORT_INCOMPLETE', message: 'a node refuses' }
  })
  proxy.handle = (path, response, pass) =>
    path.startsWith('/v1/export')
      ? response.writeHead(403, { 'content-type': 'application/json' }).end(refusal)
      : pass()
  const refused = await captured(
    'deploy',
    join(folder, 'queue.ts'),
    '--node',
    proxy.url,
    '--saves',
    saves
  )
  assert.equal(refused.code, 0, refused.err)
  assert.match(refused.err, /cannot be undone/)

  await node.classes.deploy('queue', { code: `${code}\n` })
  assert.equal(await versions(), 'queue 2', 'any other difference makes a version')
})

test('a project is deployed as one, without what has not changed', async (t) => {
  const { node, save, deploy, versions } = await project(t)
  assert.match((await deploy()).err, /no file in \S+ has "export default class"/)
  await save('account.ts', account())
  await save('bank.ts', `\ufeff${account().replaceAll('\n', '\r\n')}`)
  await save('page.ts', 'document.title = "bank"')
  await save('vite.config.ts', 'export default async function config() { return {} }')
  await save('account.test.ts', account())

  assert.match(
    (await deploy('--dry-run')).out,
    /^account would be created.*\nbank would be created/
  )
  assert.deepEqual(await node.ordered.groups(), [])
  assert.equal((await deploy()).code, 0)
  assert.equal(await versions(), 'account 1, bank 1')
  assert.equal((await deploy()).out, 'nothing has changed: account, bank')

  await save('account.ts', account('open = true'))
  for (const [text, message] of [
    [account('pay( {'), /bank\.ts:\d+:\d+: Unexpected token/],
    [
      `const now = Date.now()\n${account('t() { return now }')}`,
      /bank\.ts:1:\d+: loading the module read the clock/
    ],
    [account('static ordered = false'), /bank\.ts.*(?:cannot change their kind|ordered)/]
  ] as const) {
    await save('bank.ts', text)
    const { code, err } = await deploy()
    assert.deepEqual([code, await versions()], [1, 'account 1, bank 1'])
    assert.match(err, message)
  }

  await save('bank.ts', account())
  await save('src/server/vault.ts', account())
  await save('package.json', '\ufeff{"halley": {"deploy": ["account.ts", "src/server"]}}')
  const { deployed, unchanged } = JSON.parse((await deploy('--json')).out)
  assert.deepEqual(
    [deployed.map(({ name }: { name: string }) => name), unchanged],
    [['vault', 'account'], []]
  )
  for (const [settings, message] of [
    ['{"deplyo": []}', /unknown setting "halley\.deplyo"/],
    ['{"deploy": ["srv"]}', /lists srv .* no such folder/],
    ['{"deploy": [1]}', /has to list folders/],
    ['{', /package\.json is not JSON/]
  ] as const) {
    await save('package.json', `{"halley": ${settings}}`)
    assert.match((await deploy()).err, message)
  }
})

test('a dry run shows what the upgrade would do to real instances, and stores nothing', async (t) => {
  const { node, save, deploy, versions } = await project(t)
  const loose = (more = '') => account(`static ordered = false; ${more}`).replace(/note.*/, '')
  await save('account.ts', account())
  await save('loose.ts', loose())
  await deploy()
  for (let at = 0; at < 30; at++) await node.classes.call('account', `a${at}`, 'pay', ['ann', at])
  await node.classes.call('account', 'a5', 'note', ['first'])
  await node.classes.call('loose', 'l', 'pay', ['bob', 3])
  const stored = async () => [
    await node.ordered.exportOne('account/a5'),
    await node.exportOne('loose/l')
  ]
  const before = await stored()

  await save('loose.ts', loose('onUpgrade() { this.balances.bob = 4 }'))
  await save(
    'account.ts',
    account(`currency = 'EUR'
    onTimer() {}
    onUpgrade() {
      if (this.balances.ann === 7) return null
      if (this.balances.ann > 27) throw new Error('too rich')
      this.balances.ann = 0
      for (const { key } of comet.rows.list()) {
        comet.rows.put(key, { text: 'lost' })
        comet.setTimer('later', { after: '1h' })
      }
    }`)
  )
  const { code, out, err } = await deploy('--dry-run')
  assert.equal(code, 1)
  assert.match(err, /would fail for 3 instances.*UPGRADE_FAILED/)
  for (const line of [
    // Instance aN has the balance N. The upgrade refuses a7 and throws for a28 and a29. Of the
    // other 27, a0 has the balance 0 already.
    /tried 30 instances: 27 would change, 3 would fail/,
    /27 +the field currency: added +as in a\d+: currency absent → "EUR"/,
    /26 +the field balances: changed +as in a(\d+): balances\.ann \1 → 0/,
    /1 +rows: changed +as in a5: first\.text "first" → "lost"/,
    /1 +the timer later: set/,
    /2 +fails: HANDLER_THREW +as in a2[89]: .*too rich.*account\.ts:11/,
    /1 +fails: REFUSED +as in a7/,
    /as in l: balances\.bob 3 → 4/
  ])
    assert.match(out, line)
  assert.deepEqual([await stored(), await versions()], [before, 'account 1, loose 1'])

  const tried = async (...args: string[]) =>
    JSON.parse((await deploy('--dry-run', '--json', ...args)).out).classes[0]
  assert.partialDeepStrictEqual(await tried('--sample', '4'), { tried: 4, isSample: true })
  assert.partialDeepStrictEqual(await tried('--sample', '30'), { tried: 30, isSample: false })
  const share = (await tried('--percent', '50')).tried
  assert.ok(share > 0 && share < 30, `${share} instances`)

  await t.test('pages continue where the last one ended', async () => {
    const source = await classCode(account('more = 1'))
    let [sum, next]: [number, string | undefined] = [0, undefined]
    do {
      const page: TriedUpgrade = await node.classes.tryUpgrade('account', {
        code: source,
        limit: 7,
        ...(next && { next })
      })
      ;[sum, next] = [sum + page.tried, page.next]
    } while (next !== undefined)
    assert.equal(sum, 30)
    await assert.rejects(node.classes.tryUpgrade('account', { code: source, next: 'x' }), {
      code: 'REQUEST_INVALID'
    })
  })
})

test('a dry run tries the indexes, all steps of a migration, the rules of sends, and the save', async (t) => {
  const { node, save, deploy } = await project(t)
  const post = (
    more: string,
    carried = `'title'`
  ) => `import { comet, indexes, migrations } from 'halley-dht/object'
    export default class Post {
      static indexes = indexes({ newest: { key: ['number'], with: [${carried}] } })
      number = 0; title = ''; text = ''
      write(words: number, rows: number) {
        this.text = 'word '.repeat(words)
        for (let at = 0; at < rows; at++) comet.rows.put('r' + (1000 + at), at)
      }
      onTimer() {}
      ${more}
    }`
  await save('post.ts', post(''))
  await deploy()
  await node.classes.call('post', 'long', 'write', [1_000, 0])
  await node.classes.call('post', 'short', 'write', [1, 450])
  const migrating = (each: string) =>
    `static migrations = migrations({ all: { each: ({ key, value }) => { ${each} } } })`
  const saves = join(temporaryFolder(t), 'saves')
  /** The exit code of a dry run with this code, followed by its output. */
  const tried = async (text: string, ...flags: string[]) => {
    await save('post.ts', text)
    const { code, out, err } = await deploy('--dry-run', '--saves', saves, ...flags)
    return `${code} ${out}\n${err}`
  }
  for (const [text, expected, ...flags] of [
    [
      post('', `'text'`),
      /^1 .*1 would be missing from an index.*as in long: the index newest cannot hold it/s
    ],
    [
      post('', `'text'`),
      /^1 .*tried 0 instances.*queries would miss 1 instance/s,
      '--percent',
      '1'
    ],
    [post('onUpgrade() { this.number = "7" }'), /^1 .*number must be a number, and is a string/s],
    [
      post(migrating('if (value === 440) throw new Error("odd row")')),
      /^1 .*short: its migration stops: .*odd row/s
    ],
    [
      post(migrating('if (value === 440) comet.rows.delete(key)')),
      /^0 .*rows: removed +as in short: r1440.*Not tried:/s
    ],
    [post('onUpgrade() { comet.webhook("nowhere") }'), /^1 .*2 +fails: DESTINATION_UNKNOWN/s],
    [post('onUpgrade() { comet.setTimer("t", { every: 5 }) }'), /^1 .*2 +fails: TIMER_INVALID/s],
    [
      post('onUpgrade() {}'),
      /^1 .*could not make its save.*FILE_UNWRITABLE/s,
      '--saves',
      import.meta.filename
    ]
  ] as const)
    assert.match(await tried(text, ...flags), expected)
  assert.deepEqual([(await node.ordered.rows('post/short')).count, existsSync(saves)], [450, false])
})

test('a deploy names the files that look like a class and are left out', async (t) => {
  const { save, deploy } = await project(t)
  const halley = "import { comet } from 'halley-dht/object'\n"
  const leftOut = {
    'named.ts': 'export class Named {}',
    'renamed.ts': 'class Renamed {}\nexport { Renamed as default }',
    'server/deep/flow.ts': `${halley}export default async function flow() {}`,
    'server/typed.ts': 'export default class Typed {}',
    'shape.tsx': `${halley}export default class Shape {}`
  }
  const others = {
    'account.ts': `import Base from './lib/base.js'\nimport type Typed from './server/typed.ts'\nimport { Money } from './money.ts'
      export default class extends Base { pay() { new Money() } }`,
    'lib/base.ts': 'export default class Base {}',
    'money.ts': 'export class Money {}',
    'single.ts': `${halley}class Helper {}\nexport default { onGet() {} }`,
    'page/app.jsx': 'export default class App extends React.Component {}',
    'page/load.ts': 'export default async function load() {}',
    'server/typed.test.ts': 'export default class {}',
    'node_modules/some/index.js': 'export default class {}'
  }
  for (const [name, text] of Object.entries({ ...leftOut, ...others })) await save(name, text)
  const { code, err } = await deploy()
  const named = Array.from(err.matchAll(/(\w+\.\w+) looks like a class/g), ([, name]) => name)
  assert.deepEqual([code, named], [0, Object.keys(leftOut).map((file) => basename(file))])
  assert.match(err, /named\.ts .*no "export default"\n.*\n.*flow\.ts .*package\.json does not list/)
})
