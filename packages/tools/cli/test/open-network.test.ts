// The commands for classes at a node of an open network. The nodes listen on `localhost` by its
// name, so they count as reachable by strangers.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { eventually } from '../../../../test/support/wait.ts'
import { captured } from './captured.ts'

const player = (more = '') => `import { indexes } from 'halley-dht/object'
export default class Player {
  score = 0
  static indexes = indexes({ best: { key: ['score'] } })
  win() { this.score++ }
  ${more}
}`

test('a deploy warns of its index, and the listings succeed with what the node can see', async (t) => {
  const options = { listen: ['/dns4/localhost/tcp/0'], n: 1, r: 1, w: 1, workers: 1 }
  const first = await createNode(options)
  const gateway = await startGateway(first, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop().then(() => first.stop()))
  const second = await createNode({ ...options, bootstrap: first.addresses() })
  t.after(() => second.stop())
  const halley = (...args: string[]) =>
    eventually(async () => {
      const result = await captured(...args, '--node', gateway.url)
      assert.equal(result.code, 0, result.err)
      return result
    })
  const file = join(temporaryFolder(t), 'player.ts')
  await writeFile(file, player())
  assert.match(
    (await halley('deploy', file)).err,
    /^warning: .*queries of indexes fail.*--allow-query/m
  )
  // Finds an instance whose group has its only member at the other node.
  let id = 0
  await eventually(async () => {
    await first.classes.call('player', String(++id), 'win')
    await assert.rejects(first.ordered.rows(`player/${id}`), { code: 'NOT_A_HOME' })
  })
  assert.match((await halley('inspect', `player/${id}`, '--ordered')).out, /ordered, revision/)

  const status = await halley('class', 'status', 'player', '--wait')
  assert.match(status.out, /^player has at least \d+ instance/)
  assert.match(status.out, /^ +best .*\(partial: \d+ of \d+ groups\)$/m)
  assert.equal(
    JSON.parse((await halley('class', 'status', 'player', '--json')).out).isPartial,
    true
  )
  await writeFile(file, player('level = 1'))
  const others = [
    await halley('class', 'instances', 'player'),
    await halley('deploy', file, '--dry-run')
  ]
  for (const { err } of [status, ...others]) assert.match(err, /^note: this is partial/m)

  await t.test(
    'an import whose sends would be refused stores nothing, unless it leaves them out',
    async () => {
      const send = {
        ...{ send: 'msg_1', kind: 'message', from: `player/${id}`, to: 'player/0', method: 'win' },
        ...{ isInstance: true, wantsAnswer: false, allowance: 1, sentAt: 1, attempts: 0 }
      }
      await writeFile(
        file,
        `{"key":"colour","ordered":true,"value":"blue"}\n${JSON.stringify(send)}`
      )
      for (const words of [['import'], ['restore'], ['import', '--if-absent']]) {
        const { err } = await captured(...words, file, '--no-save', '--node', gateway.url)
        assert.match(err, /--allow-export.*nothing was changed.*NOT_A_HOME/)
      }
      assert.equal((await first.ordered.get('colour')).value, undefined)
      await halley('import', file, 'colour', '--no-save')
      assert.match((await halley('import', file, '--if-absent')).err, /left out 1 send/)
    }
  )
})
