// Tests methods that read another instance, on real nodes: a call keeps its rows across such reads,
// a watcher pays for them, and a hook drops its value while a read leads to a refusal.
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { METHOD_RUNS, type MethodRun } from '@halley/model'
import { classCode } from '../../../../test/support/class-code.ts'
import { Nodes } from '../../../../test/support/ordered-nodes.ts'
import { eventually, until } from '../../../../test/support/wait.ts'
import { createClient } from '../src/index.ts'
import { keepLive, type Live } from '../src/react/live.ts'

const CLASSES = {
  org: `export default class Org {
    members: string[] = []
    set(members: string[]) { this.members = members }
    isMember(user: string) { return this.members.includes(user) }
  }`,
  project: `import { comet, indexes, query, Refusal } from 'halley-dht/object'
  async function check(user: string) {
    if (!(await comet.object('org', 'acme').isMember(user))) throw new Refusal('FORBIDDEN')
  }
  export default class Project {
    tasks = 0
    static indexes = indexes({ all: { key: ['tasks'] } })
    static async ids(user: string) {
      await check(user)
      return (await query(Project, 'all')).items.map(({ id }) => id)
    }
    async add(work: number) {
      comet.rows.put('before ' + ++this.tasks, comet.rows.count())
      await check('ann')
      for (let done = 0; done < work; done++);
      comet.rows.put('between ' + this.tasks, comet.rows.count())
      await check('ann')
      comet.rows.put('past ' + this.tasks, comet.rows.count())
    }
    async list(user: string) {
      await check(user)
      return comet.rows.list().map(({ value }) => value as number).sort((a, b) => a - b)
    }
  }`
}

interface Project {
  add(work: number): void
  list(user: string): number[]
}

test('reads on real nodes', async (t) => {
  await using nodes = new Nodes({})
  await nodes.start('abc')
  await nodes.found()
  const node = nodes.at('a')
  const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
  const client = createClient({ nodes: gateway.url })
  t.after(() => client.close())
  t.after(() => gateway.stop())
  for (const [name, text] of Object.entries(CLASSES)) {
    const code = await classCode(text)
    await eventually(() => node.classes.deploy(name, { code }))
  }
  const org = client.object<{ set(members: string[]): void }>('org', 'acme')
  const project = client.object<Project>('project', 'p')
  await org.set(['ann'])
  // `add` writes three rows, each with the number of rows before it. Four calls give 0 to 11.
  const rows = Array.from({ length: 12 }, (_, at) => at)

  await t.test(
    'a call keeps its rows, also if it outgrows its thread between two reads',
    async () => {
      for (const work of [0, 0, 500_000, 0]) await project.add(work)
      assert.deepEqual(await project.list('ann'), rows)
    }
  )

  await t.test('a watcher pays for the reads of each run, also of one that throws', async (t) => {
    const paid: number[] = []
    const onRun = (run: unknown) => {
      const { path, isWatch, ms } = run as MethodRun
      // The method itself costs far less than a read.
      if (path === 'project/p/list' && isWatch && ms > 0.25) paid.push(ms)
    }
    subscribe(METHOD_RUNS, onRun)
    t.after(() => unsubscribe(METHOD_RUNS, onRun))
    for (const user of ['ann', 'eve']) {
      const states = project.list.watch(user)
      paid.length = 0
      await states.next()
      await states.return()
      assert.notDeepEqual(paid, [], user)
    }
  })

  await t.test(
    'a hook shows no value after a refusal, and shows it again when that is lifted',
    async (t) => {
      const { ids } = client.queries<{ ids(user: string): Promise<string[]> }>('project')
      const shown: Live<unknown>[] = []
      for (const [at, method] of [project.list, ids].entries()) {
        const start = keepLive<unknown>(client, {
          async run(show, signal) {
            const states = method.watch('ann')
            signal.addEventListener('abort', () => void states.return())
            for await (const state of states) show(state)
          },
          followsUser: true
        })
        t.after(start((live) => shown.splice(at, 1, live)).stop)
        await until(() => shown[at]?.value !== undefined, 'the first value')
      }
      await org.set([])
      await until(() => shown.every(({ error }) => error?.code === 'FORBIDDEN'), 'the refusals')
      assert.deepEqual(
        shown.map(({ value }) => value),
        [undefined, undefined]
      )
      await org.set(['ann'])
      await until(() => shown.every(({ error }) => error === undefined), 'the values')
      assert.deepEqual(
        shown.map(({ value }) => value),
        [rows, ['p']]
      )
    }
  )
})
