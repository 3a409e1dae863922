// Three current nodes store tagged fields, and go back to 0.3.0, which has none. One of them misses writes while it is down, so it gets a
// part of its data from `halley downgrade`, and the rest from its peers. That release itself then has to read the same from its folder.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import type { Processes, Started } from '../force/processes.ts'
import { classCode } from '../support/class-code.ts'
import { LAUNCHER } from '../support/program.ts'
import { eventually } from '../support/wait.ts'
import { packageIn } from './checkout.ts'
import { checkoutOf, prepareFolder } from './released.ts'

/** It gets the default timer. */
const DEPLOYED = 'export default { onGet() { return 1 }, onTimer() {} }'

/** Its message fails for good, because the receiver's class does not exist. */
const shop = (fields: string) => `export default class Shop {
  n = 0; ${fields}
  add() { return ++this.n }
  use() { delete this.coupon; comet.send('nobody/one').missing() }
  show() { return { ...this } }
  onAnswer() {}
}`

/** @param released the launcher of 0.3.0 */
export async function downgradeFields(
  processes: Processes,
  placement: string,
  released: string
): Promise<void> {
  const nodes = new Map<string, Started>()
  const nameOf = (node: string): string => `fields-${placement}-${node}`
  const start = async (node: string, launcher: string): Promise<void> => {
    await prepareFolder(processes, nameOf(node), launcher)
    const others = [...nodes.values()].flatMap(({ addresses }) => addresses)
    nodes.set(node, await processes.start(nameOf(node), others, ['--placement', placement], { launcher }))
  }
  const stop = async (node: string): Promise<void> => {
    await processes.stop(nodes.get(node) as Started)
    nodes.delete(node)
  }
  const ask = (method: string, path: string, body?: string) => {
    const type = method === 'PUT' ? 'text/javascript' : 'application/json'
    const headers = { 'content-type': type, 'idempotency-key': crypto.randomUUID() }
    return eventually(async () => {
      const answer = await fetch(`${nodes.get('a')?.http}/v1/${path}`, {
        method,
        ...(body && { headers, body })
      })
      if (!answer.ok) throw new Error(await answer.text())
      return (await answer.json()) as { value?: unknown; sends?: unknown[] }
    })
  }
  const deploy = async (name: string, fields: string) =>
    ask('PUT', `classes/${name}`, await classCode(shop(fields)))
  const call = async (name: string, method: string) =>
    (await ask('POST', `classes/${name}/one/${method}`, '[]')).value
  const write = async (name: string, failures: number): Promise<void> => {
    await ask('POST', `objects/${name}-object/code`, JSON.stringify({ code: DEPLOYED }))
    await deploy(name, 'coupon = 1')
    await call(name, 'use')
    await deploy(name, '')
    await call(name, 'add')
    await eventually(async () => assert.equal((await ask('GET', 'sends/failed')).sends?.length, failures))
  }
  const run = (...words: string[]) =>
    eventually(async () => {
      const { code, out, err } = await processes.run(...words, '--node', nodes.get('a')?.http ?? '')
      assert.equal(code, 0, out + err)
    })

  for (const node of 'abc') await start(node, LAUNCHER)
  await write('early', 1)
  await run('health', '--before-stop')
  await stop('c')
  await write('late', 2)
  await assert.rejects(
    processes.start(nameOf('c'), [], ['--placement', placement], { launcher: released, onError() {} })
  )
  await start('c', released)
  await run('repair', 'late-object')
  await run('health', '--before-stop')
  for (const node of 'cba') await stop(node)

  const expected = await contentOf(LAUNCHER, processes.folderOf(nameOf('a')))
  assert.equal(expected.match(/\(deployed\)|\(had\)=coupon|"given"|hasFailedBefore/g)?.length, 8)
  assert.equal(await contentOf(released, processes.folderOf(nameOf('c'))), expected)

  for (const node of 'abc') await start(node, released)
  for (const name of ['early', 'late']) {
    assert.equal(await call(name, 'add'), 2)
    await deploy(name, 'coupon = 1')
    assert.deepEqual(await call(name, 'show'), { n: 2 })
  }
  for (const node of 'abc') await stop(node)
}

/** The objects and sends of this test, as a version reads them from a folder. It runs apart, because a process can load only one LMDB. */
async function contentOf(launcher: string, folder: string): Promise<string> {
  const library = pathToFileURL(join(packageIn(checkoutOf(launcher), 'halley'), 'src/index.ts'))
  const script = `const { readCopies, readSends } = await import(${JSON.stringify(library)})
    const folders = [${JSON.stringify(folder)}]
    for await (const object of readCopies(folders, ['early-object', 'late-object', 'early/one', 'late/one'])) console.log(JSON.stringify(object))
    for await (const { sends = [] } of readSends(folders)) for (const send of sends) console.log(JSON.stringify(send))`
  return (await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', script])).stdout
}
