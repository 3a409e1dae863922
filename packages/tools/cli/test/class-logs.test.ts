// The logs, failures and calls of a class, gathered from three real nodes.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode, type HalleyNode } from 'halley'
import { classCode } from '../../../../test/support/class-code.ts'
import { freePort } from '../../../../test/support/program.ts'
import { captured, running } from './captured.ts'

const CODE = `export default class Till {
  static ordered = false
  sold = 0
  sell(item: string) { console.log('sold', item); this.sold++ }
  refund(order: number) { this.sold--; throw new Error('there is no order ' + order) }
}`

test('any node shows what all instances do at all nodes', async (t) => {
  const nodes: HalleyNode[] = []
  t.after(() => Promise.all(nodes.map((node) => node.stop())))
  for (const _ of 'abc')
    nodes.push(
      await createNode({
        workers: 1,
        tuning: { orderedGroups: 2 },
        bootstrap: nodes.flatMap((node) => node.addresses())
      })
    )
  const [first, , last] = nodes as [HalleyNode, HalleyNode, HalleyNode]
  const gateway = await startGateway(first, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const follower = running(t, ['logs', 'till', '--follow', '--node', gateway.url])
  await follower.says('nothing was logged')
  await first.classes.deploy('till', { code: await classCode(CODE) })
  const idsByNode = new Map<string, string>()
  let count = 0
  for (; idsByNode.size < 3; count++) {
    const { classes } = nodes[count % 3] as HalleyNode
    idsByNode.set(
      (await classes.call('till', `t${count}`, 'sell', [`item${count}`])).coordinator,
      `t${count}`
    )
    await assert.rejects(classes.call('till', `t${count}`, 'refund', [count]))
  }
  await assert.rejects(first.classes.call('till', 'unused', 'madeUp'))

  await t.test('halley logs prints each line once, with its instance', async () => {
    for (let at = 0; at < count; at++)
      await follower.matches(new RegExp(` t${at} refund failed: .*no order ${at}`))
    assert.equal(
      follower.lines.filter((line) => / t\d+ sell +sold item\d+$/.test(line)).length,
      count
    )
    const one = await captured('logs', `till/${idsByNode.get(last.id)}`, '--node', gateway.url)
    const down = ['--node', `http://127.0.0.1:${await freePort()}`]
    const second = await captured(
      'logs',
      `till/${idsByNode.get(last.id)}`,
      ...down,
      '--node',
      gateway.url
    )
    assert.equal(second.out.split('\n').length, 2, second.err)
    assert.match(one.out, /^\S+ sell +sold item\d+\n\S+ refund failed: /)
  })

  await t.test('failures are grouped, and calls are counted by method', async () => {
    const { methods, failures, silent } = await last.activity.summary('till')
    const counted = methods.map(({ name, calls, errors }) => [name, calls, errors]).sort()
    assert.deepEqual(
      [counted, silent],
      [
        [
          ['refund', count, count],
          ['sell', count, 0]
        ],
        []
      ]
    )
    assert.ok(
      methods.every(({ meanMs, p50Ms, p99Ms }) => meanMs > 0 && p50Ms > 0 && p99Ms >= p50Ms)
    )
    const { message, line, source, id, count: failed } = failures[0] ?? assert.fail()
    assert.deepEqual([line, source, failed, failures.length], [5, 'refund', count, 2])
    assert.equal(message, `there is no order ${id.slice(1)}`)
  })

  await t.test('a node that has stopped is named, and the others continue', async () => {
    await last.stop()
    await follower.complains(last.id.slice(-8))
    await first.classes.call('till', 'later', 'sell', ['umbrella'])
    await follower.says('umbrella')
  })
})
