// The example with a real node and a real PostgreSQL. Its server of steps is killed after a commit,
// before it has responded.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { createNode } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { freePort, Programs } from '../../test/support/program.ts'
import { checkReadme } from '../test/check-readme.ts'
import { NO_POSTGRES, startDatabase } from './database.ts'
import type purchase from './purchase.ts'
import { runExample } from './run.ts'

const OPTIONS = { skip: NO_POSTGRES, timeout: 600_000 }
const SERVER = new URL('server.ts', import.meta.url)

/** The same server, which says when it would respond, and never does. */
const SILENT_SERVER = `import { ServerResponse } from 'node:http'
  ServerResponse.prototype.end = () => console.log('committed')
  await import(${JSON.stringify(SERVER)})`

test('the script prints what the README shows', OPTIONS, () =>
  checkReadme(import.meta.url, runExample)
)

test(
  'a step books once, although its server is killed between commit and response',
  OPTIONS,
  async (t) => {
    const database = await startDatabase()
    t.after(database.stop)
    const { sql } = database
    const [port, secret] = [await freePort(), `whsec_${randomBytes(32).toString('base64')}`]
    const env = {
      ...process.env,
      DATABASE_URL: database.url,
      STEPS_SECRET: secret,
      PORT: String(port)
    }
    const programs = new Programs()
    t.after(() => programs.stop())
    const serve = async (...words: string[]) => {
      const server = programs.start(process.execPath, words, { env })
      await server.says('serving')
      return server
    }
    const ledger = {
      url: `http://127.0.0.1:${port}`,
      alias: 'https://ledger.internal',
      classes: ['purchase'],
      secret
    }
    const node = await createNode({
      n: 1,
      workers: 1,
      webhooks: { ledger },
      tuning: { requestTimeoutMs: 60_000 }
    })
    t.after(() => node.stop())
    await node.classes.deploy('purchase', {
      code: await readObject(new URL('purchase.ts', import.meta.url))
    })
    const booked = async () =>
      (await sql`select cents from entries order by id`).map(({ cents }) => cents)
    const balance = async () => (await sql`select cents from accounts`)[0]?.cents

    let silent = await serve('--input-type=module', '-e', SILENT_SERVER)
    await sql`insert into accounts values ('ann', 5000)`
    const pot = node.workflow<typeof purchase>('purchase', 'pot')
    await pot.start('ann', 3_000)
    await silent.says('committed')
    await silent.stop('SIGKILL')
    assert.deepEqual([await booked(), (await pot.status()).progress], [[-3_000], undefined])
    const server = await serve(fileURLToPath(SERVER))
    await pot.signal('shipped')
    const [first] = await sql`select id, booked_at from entries`
    assert.deepEqual(await pot.result(), {
      entry: first!.id,
      paidAt: first!.booked_at,
      isShipped: true
    })
    assert.deepEqual([await booked(), await balance()], [[-3_000], 2_000])
    await server.stop('SIGKILL')

    // A run that is cancelled meanwhile still learns that it has paid, and so gives the money back.
    silent = await serve('--input-type=module', '-e', SILENT_SERVER)
    const tea = node.workflow<typeof purchase>('purchase', 'tea')
    await tea.start('ann', 500)
    await silent.says('committed')
    await tea.cancel('out of stock')
    await silent.stop('SIGKILL')
    await serve(fileURLToPath(SERVER))
    await assert.rejects(tea.result(), { code: 'RUN_CANCELLED' })
    assert.deepEqual([await booked(), await balance()], [[-3_000, -500, 500], 2_000])
  }
)
