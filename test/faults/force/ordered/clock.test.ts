// Real nodes: one clock of three jumps two hours ahead. No lock ends and no timer fires, whichever
// node leads their groups.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { createClient, createUser } from '../../../../packages/interfaces/client/src/index.ts'
import { until } from '../../../support/wait.ts'
import { acquainted, Processes, type Started } from '../processes.ts'

const ALARM = `export default { runs: 0, onPut() { comet.setTimer('due', { after: '1h' }) }, onTimer() { this.runs++ } }`

/** Retries with one id until the object has decided. */
async function ask({ http }: Started, path: string, body?: object, more = {}) {
  const headers = { 'idempotency-key': randomUUID(), 'content-type': 'application/json', ...more }
  const init = body === undefined ? {} : { method: 'PUT', headers, body: JSON.stringify(body) }
  let answer = JSON.parse('{}')
  await until(async () => {
    const reply = await fetch(`${http}/v1/${path}`, init)
    answer = { ...((await reply.json()) as object), status: reply.status }
    return reply.status < 500 && reply.status !== 429
  }, path)
  return answer
}

test('one wrong clock ends no lifetime and fires no timer, and no signed request expires by it', {
  timeout: 300_000
}, async (t) => {
  const processes = await Processes.create()
  t.after(() => processes.close())
  const file = processes.folderOf('clock')
  const preload = new URL('../wrong-clock.ts', import.meta.url).href
  const within = ['env', `CLOCK_FILE=${file}`, `NODE_OPTIONS=--import=${preload}`]
  const wrong = await processes.start('a', [], [], { within })
  const others = await Promise.all(['b', 'c'].map((name) => processes.start(name, wrong.addresses)))
  const right = others[0] as Started
  await acquainted([wrong, ...others])

  const all = <T>(work: (at: number) => Promise<T>) =>
    Promise.all(Array.from({ length: 16 }, (_, at) => work(at)))
  const lock = async (holder: string) => {
    const condition = { 'if-none-match': '*' }
    const answers = await all((at) =>
      ask(right, `ordered/lock${at}`, { value: holder, ttl: '1h' }, condition)
    )
    return answers.filter(({ status }) => status === 200).length
  }
  assert.equal(await lock('ann'), 16)
  await all((at) => ask(right, `ordered/alarm${at}`, { code: ALARM }))
  await until(async () => (await ask(right, 'health')).beforeStop.length === 0, 'whole groups')

  writeFileSync(file, '7200000')
  wrong.process.kill('SIGUSR2')
  assert.equal(await lock('bob'), 0)
  const isNoticed = async () =>
    (await ask(wrong, 'status')).warnings.some((text: string) => /clock/.test(text))
  await until(isNoticed, 'the node to notice its clock')
  assert.equal(await lock('bob'), 0)
  const alarms = await all((at) => ask(wrong, `ordered/alarm${at}`))
  assert.deepEqual(new Set(alarms.map(({ value }) => value.runs)), new Set([0]))

  const user = await createUser()
  for (const { http } of [right, wrong]) {
    const client = createClient({ nodes: http, user })
    t.after(() => client.close())
    await all((at) => client.ordered.put(`signed${at}`, { value: 1, ttl: '1h' }))
  }
})
