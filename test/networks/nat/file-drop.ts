// Runs both programs of examples/file-drop between two machines behind routers, with loss. The
// receiver's clock is an hour slow.
//
//   npm run nat -- file-drop [100ms] [20MB]
//
// `100ms` sets the round trip between all machines, which needs vde-switch and vde-wirefilter.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { buffer } from 'node:stream/consumers'
import { type Internet, ip4, type Machine } from '../../support/internet.ts'
import { TestNode } from './test-node.ts'

const EXAMPLE = new URL('../../../examples/file-drop', import.meta.url).pathname

export async function runFileDrop(internet: Internet, words: readonly string[]): Promise<void> {
  const numberOf = (unit: string) =>
    Number.parseInt(words.find((word) => word.endsWith(unit)) ?? '0', 10)
  const folder = mkdtempSync(join(tmpdir(), 'halley-drop-'))
  process.once('exit', () => rmSync(folder, { recursive: true }))
  const [file, content] = [join(folder, 'file'), randomBytes((numberOf('MB') || 2) * 1e6)]
  writeFileSync(file, content)

  const server = await internet.server('server', 10)
  const laptop = async (name: string, host: number) =>
    internet.home(name, await internet.router(`router of ${name}`, 'port-restricted', host), host)
  const [ann, ben] = [await laptop('ann', 101), await laptop('ben', 102)]
  await new TestNode(internet, server, { n: 1, r: 1, w: 1 }).started()
  if (numberOf('ms') > 0) internet.delay(numberOf('ms'))
  internet.filter('numgen inc mod 100 == 99 drop')
  internet.run(
    server,
    "nft 'table inet relayed { chain in { type filter hook input priority 0; iifname eth0 counter; }; }'"
  )

  for (const program of ['drop.ts', 'swarm-drop.ts']) {
    const drop = (machine: Machine, aheadMs: number, ...args: string[]) => {
      const clock = `data:text/javascript,const { now } = Date; Date.now = () => now() + ${aheadMs}`
      return internet.start(machine, [
        '--import',
        clock,
        join(EXAMPLE, program),
        `/ip4/${ip4(10)}/tcp/4001`,
        ...args
      ])
    }
    const { value: code } = await createInterface({ input: drop(ann, 0, 'send', file).stdout! })
      [Symbol.asyncIterator]()
      .next()
    assert.ok(code, 'the sender has failed')
    const begun = performance.now()
    const receiver = drop(ben, -3_600_000, 'receive', code)
    const [bytes, [status]] = await Promise.all([buffer(receiver.stdout!), once(receiver, 'exit')])
    assert.deepEqual([status, bytes.equals(content)], [0, true])
    const relayed = Number(
      /bytes (\d+)/.exec(internet.run(server, 'nft list table inet relayed'))![1]
    )
    console.log(
      `${program}: ${bytes.length} bytes in ${Math.round(performance.now() - begun)} ms; the server has got ${relayed}`
    )
    assert.ok(relayed < content.length / 2, 'the file went through the relay')
  }
}
