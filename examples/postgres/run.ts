// Makes three purchases at a real node, whose steps write to a temporary PostgreSQL.
//
//   node examples/postgres/run.ts
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { readObject } from 'halley-dht/object'
import { serveSteps } from 'halley-dht/steps/server'
import type { Sql } from 'postgres'
import { codeOf, type Print, until, withNodes } from '../support/local-network.ts'
import { startDatabase } from './database.ts'
import { openLedger } from './ledger.ts'
import type purchase from './purchase.ts'

export async function runExample(print: Print): Promise<void> {
  const { sql, stop } = await startDatabase()
  await shop(sql, print).finally(stop)
}

async function shop(sql: Sql, print: Print): Promise<void> {
  const secret = `whsec_${randomBytes(32).toString('base64')}`
  const server = createServer(serveSteps(await openLedger(sql), { secret })).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const ledger = { url, alias: 'https://ledger.internal', classes: ['purchase'], secret }

  await sql`insert into accounts values ('ann', 5000)`
  const report = async (what: string) => {
    const [account] = await sql`select cents from accounts where name = 'ann'`
    print(`${what}; ann has ${account!.cents} cents`)
  }
  await withNodes(
    1,
    async ([node]) => {
      const code = await readObject(new URL('./purchase.ts', import.meta.url))
      await node!.classes.deploy('purchase', { code })
      const runOf = (id: string) => node!.workflow<typeof purchase>('purchase', id)

      await runOf('pot').start('ann', 3_000)
      await runOf('pot').signal('shipped')
      await report(`a pot for 3000: shipped, as entry ${(await runOf('pot').result()).entry}`)

      await report(`another pot: ${await codeOf(runOf('another').run('ann', 3_000))}`)

      await runOf('tea').start('ann', 500)
      await until(async () => (await runOf('tea').status()).progress === 'paid', 'the payment')
      await report('tea for 500: paid')
      await runOf('tea').cancel('out of stock')
      await report(`the tea again: ${await codeOf(runOf('tea').result())}`)
    },
    { n: 1, webhooks: { ledger } }
  ).finally(() => server.close())
}

if (import.meta.main) await runExample(console.log)
