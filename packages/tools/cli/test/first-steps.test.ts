// What a new user meets first: the help, the refusal of a misspelt handler, the limits of an
// object, and a port that is taken.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { createClient } from '@halley/client'
import { startGateway } from '@halley/gateway'
import type { Command } from 'commander'
import { startNode } from '../../../../test/networks/libp2p/nodes.ts'
import { classCode } from '../../../../test/support/class-code.ts'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { createProgram } from '../src/program.ts'
import { captured, running } from './captured.ts'

test('the help of every command fits 80 columns', async () => {
  const below = ({ commands }: Command): string[][] =>
    commands.flatMap((command) =>
      [[], ...below(command)].map((words) => [command.name(), ...words])
    )
  const program = createProgram({ out: assert.fail, err: assert.fail, colour: false }, [])
  const lines: string[] = []
  for (const words of [[], ['serve', 'web-cache'], ...below(program)]) {
    const { out } = await captured(...words, '--help')
    assert.match(out, /^Usage: /)
    lines.push(...out.split('\n'))
  }
  assert.deepEqual(
    lines.filter((line) => line.length > 80),
    []
  )
})

test('a node', async (t) => {
  const node = await startNode(t, { n: 1 })
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const ask = (...words: string[]) => captured(...words, '--node', gateway.url)

  await t.test('refuses a misspelt handler, however the code is stored', async (t) => {
    const codeWith = (name: string) => `export default { onget: 1, ${name}() { return false } }`
    const file = join(temporaryFolder(t), 'note.aso.js')
    await writeFile(file, codeWith('onGte'))
    for (const { code, err } of [
      await ask('put', 'a', '--code', file),
      await ask('deploy', 'b', file)
    ]) {
      assert.equal(code, 1)
      assert.match(err, /onGte is not a handler: write onGet/)
    }
    const client = createClient({ nodes: [gateway.url], timeoutMs: 60_000 })
    t.after(() => client.close())
    await assert.rejects(client.put('d', { code: codeWith('OnPut') }), { code: 'CODE_INVALID' })
    for (const name of ['onDelete', 'online']) await node.put(name, { code: codeWith(name) })
  })

  await t.test('finds the same pitfalls for the command, the library and the client', async (t) => {
    const printed = t.mock.method(console, 'warn', () => {}).mock
    const code =
      'export default { onGet: () => this.text, onPut() { globalThis.seen = 1 }, onTimer() { comet.getIP() } }'
    const file = join(temporaryFolder(t), 'pitfalls.aso.js')
    await writeFile(file, code)
    const { warnings } = JSON.parse((await ask('put', 'g', '--code', file, '--json')).out)
    assert.equal(warnings.length, 3)
    const client = createClient({ nodes: [gateway.url], timeoutMs: 60_000 })
    t.after(() => client.close())
    for (const [at, store] of [node, node.ordered, client, client.ordered].entries())
      for (const write of ['put', 'deploy'] as const)
        assert.deepEqual((await store[write](`${write}-${at}`, { code })).warnings, warnings)
    const lines = printed.calls.map(({ arguments: [line] }) => line)
    assert.equal(
      lines.filter((line) => line.includes('changes globalThis')).length,
      2,
      'by the library and by the client'
    )
  })

  await t.test('warns of siblings only where an object can have them', async () => {
    const file = join(temporaryFolder(t), 'fix.aso.js')
    await writeFile(file, 'export default { n: 0, onGet() { this.n++ } }')
    assert.match((await ask('deploy', 'box', file)).err, /onGet counts.*CONFLICT/)
    const { out, err } = await ask('deploy', 'tried', file, '--dry-run', '--json')
    assert.deepEqual([JSON.parse(out).warnings.length, err], [1, ''])
    assert.match(
      (await ask('put', 'counter', '--code', file)).err,
      /fix\.aso\.js:1:\d+: onGet counts/
    )
    assert.equal((await ask('put', 'counter', '--code', file, '--ordered')).err, '')
  })

  await t.test('shows the limits and budgets that apply to each object', async () => {
    const code = 'export default { onGet: () => 1 }'
    await node.put('put', { code })
    assert.match(
      (await ask('inspect', 'put')).out,
      /of 102,400 bytes.* 100,000 instructions.*µs of CPU/s
    )
    await node.deploy('deployed', { code })
    await node.ordered.deploy('deployed', { code })
    for (const flags of [[], ['--ordered']]) {
      const { out } = await ask('inspect', 'deployed', ...flags)
      assert.match(out, /of 1,048,576 bytes.* 200,000,000 instructions/s)
      assert.doesNotMatch(out, /CPU/)
    }
    const small = `import { limits } from 'halley-dht/object'
      export default class Small { static limits = limits({ stateBytes: 4096 }); n = 0; add() { this.n++ } }`
    await node.classes.deploy('small', { code: await classCode(small) })
    await node.object<{ add(): void }>('small', 'a').add()
    assert.match((await ask('inspect', 'small/a', '--ordered')).out, /of 4,096 bytes/)
  })
})

test('dev says that its usual ports are taken [release]', async (t) => {
  for (const port of [7070, 7080]) {
    const server = createServer()
    t.after(() => server.close())
    // If listening fails, another program has taken the port.
    await new Promise((resolve) =>
      server.once('error', resolve).once('listening', resolve).listen(port, '127.0.0.1')
    )
  }
  const folder = temporaryFolder(t)
  await writeFile(join(folder, 'index.html'), '<h1>Page</h1>')
  const dev = running(t, ['dev', folder])
  const [text = '', node] = await dev.matches(/node +(\S+)\n.*Each save/s)
  assert.match(text, new RegExp(`7080 is taken.*\\n.*7070 is taken.* --node ${node}\\n`))
})
