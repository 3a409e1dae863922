// The hooks of halley-dht/react: rendered on a server, and then hydrated in strict mode in a
// browser, with a real node.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { startGateway } from '@halley/gateway'
import { build } from 'esbuild'
import { createNode } from 'halley'
import { classCode } from '../../../../test/support/class-code.ts'
import { IdentityProvider, ISSUER } from '../../../../test/support/identity-provider.ts'
import { until } from '../../../../test/support/wait.ts'
import { NO_BROWSER, servePage, startBrowser } from './browser.ts'

const CLASSES = {
  game: `import { Room, indexes, query } from 'halley-dht/object'
    export default class Game extends Room {
      static indexes = indexes({ best: { key: ['score'] } })
      static async best() { return (await query(Game, 'best', { reverse: true })).items.map(({ id }) => id) }
      score = 0
      visits: string[] = []
      onJoin() { this.visits.push('join') }
      onLeave() { this.visits.push('leave') }
      add(points: number) { this.score += points; this.room.broadcast('scored', points) }
      times({ by }: { by: number }) { return by * this.score }
      log() { return this.visits }
    }`,
  task: `import { indexes, query } from 'halley-dht/object'
    export default class Task {
      static indexes = indexes({ ranked: { key: ['rank'], with: ['isDone'] } })
      static async list(isDone: boolean, after?: string) { return query(Task, 'ranked', { filter: { isDone }, limit: 2, after }) }
      rank = 0
      isDone = false
      set(rank: number, isDone = false) { Object.assign(this, { rank, isDone }) }
    }`,
  pay: `import { comet } from 'halley-dht/object'
    export default async function pay() { return await comet.receive('paid') }`
}

/**
 * The page under test. It prints the state of each hook as a line "name: value", which the test
 * waits for. `lists` collects each list of tasks that was rendered.
 */
const APP = `
  import { StrictMode, useEffect, useState } from 'react'
  import { usePaginatedQuery, useQuery, useRoom, useRun, useUser, useWatch } from '../src/react/index.ts'

  const show = (name, { value, error, isLoading }) => <p>{name + ': ' + (isLoading ? 'loading' : (error?.code ?? JSON.stringify(value)))}</p>

  function Child({ room }) {
    // It runs before the effects of its parent.
    useEffect(() => room.setPresence('here'), [room.setPresence])
    return null
  }

  function Game({ client }) {
    const [heard, setHeard] = useState([])
    const room = useRoom(client, 'game', 'a', { on: { scored: (points) => setHeard([...heard, points]) } })
    return <>
      <Child room={room} />
      <p>{'room: ' + room.status + ' ' + JSON.stringify([heard, room.peers.map(({ presence }) => presence)])}</p>
      <button onClick={() => room.call.add(2)}>add</button>
    </>
  }

  function Tasks({ client }) {
    const { items, hasMore, loadMore } = usePaginatedQuery(client.queries('task').list, false)
    const ids = items.map(({ id }) => id).join('')
    useEffect(() => void (globalThis.lists ??= new Set()).add(ids))
    return <><p>{'tasks: ' + ids + ' ' + hasMore}</p><button onClick={loadMore}>more</button></>
  }

  function Page({ client }) {
    const [by, setBy] = useState(1)
    const run = useRun(client.workflow('pay', 'a'))
    const user = useUser(client)
    const later = useRoom(client, 'game', by > 1 && 'b')
    const [refusal, setRefusal] = useState()
    useEffect(() => void later.call.log().catch(({ code }) => setRefusal(code)), [])
    return <>
      {show('score', useWatch(client.object('game', 'a').times, { by }))}
      {show('again', useWatch(client.object('game', 'a').times, { by }))}
      {show('skipped', useWatch(false))}
      {show('late', useWatch(client.object('late', 'a').one))}
      {show('best', useQuery(client.queries('game').best))}
      {show('run', { ...run, value: run.value && [run.value.state, run.value.result] })}
      {show('user', { ...user, value: user.value && [user.value.user, user.value.claims?.role] })}
      <p>{'last user: ' + user.value?.claims?.role}</p>
      <Tasks client={client} />
      <Child room={later} />
      <p>{'later: ' + later.status + ' ' + refusal}</p>
      {by === 1 && <Game client={client} />}
      <button onClick={() => setBy(10)}>tenfold</button>
    </>
  }

  const App = ({ client }) => <StrictMode><Page client={client} /></StrictMode>`

/** Bundles APP with `main`, the code that renders it. */
async function bundle(platform: 'node' | 'browser', main: string): Promise<string> {
  const contents = `import { createClient } from '../src/index.ts'\n${APP}\n${main}`
  const { outputFiles } = await build({
    stdin: { contents, loader: 'jsx', resolveDir: fileURLToPath(new URL('.', import.meta.url)) },
    ...{
      bundle: true,
      write: false,
      format: 'esm',
      jsx: 'automatic',
      platform,
      logLevel: 'silent'
    },
    ...(platform === 'node' && { banner: { js: 'const require = process.getBuiltinModule' } })
  })
  return outputFiles[0]!.text
}

test('hooks', { skip: NO_BROWSER }, async (t) => {
  await using provider = await IdentityProvider.start()
  const node = await createNode({
    n: 1,
    r: 1,
    w: 1,
    workers: 1,
    tuning: { orderedGroups: 2 },
    ...provider.options
  })
  let html = ''
  const origin = await servePage(t, () => html)
  const options = { host: '127.0.0.1', port: 0, origins: [origin] }
  let gateway = await startGateway(node, options)
  t.after(() => gateway.stop().then(() => node.stop()))
  for (const [name, text] of Object.entries(CLASSES))
    await node.classes.deploy(name, { code: await classCode(text) })
  const game = node.object('game', 'a')
  for (const [rank, id] of [...'abcde'].entries()) await node.object('task', id).set!(rank + 1)
  const client = `createClient({ nodes: '${gateway.url}', jwt: () => { if (globalThis.failure) throw globalThis.failure; return globalThis.jwt } })`

  const server = await bundle(
    'node',
    `import { renderToString } from 'react-dom/server'
    export default renderToString(<App client={${client}} />)`
  )
  const { default: rendered } = await import(`data:text/javascript,${encodeURIComponent(server)}`)
  assert.match(rendered, /score: loading.*skipped: undefined.*room: joining/)
  assert.deepEqual([await game.log!(), node.status().load.watchers], [[], 0])

  const script = await bundle(
    'browser',
    `import { hydrateRoot } from 'react-dom/client'
    hydrateRoot(document.getElementById('root'), <App client={${client}} />)`
  )
  html = `<link rel="icon" href="data:,"><div id="root">${rendered}</div>`
  const page = await (await startBrowser(t)).newPage()
  const complaints: string[] = []
  page.on('pageerror', ({ message }) => complaints.push(message))
  page.on(
    'console',
    (line) =>
      line.type() === 'error' &&
      !/WebSocket|Failed to load/.test(line.text()) &&
      complaints.push(line.text())
  )
  await page.goto(origin)
  await page.addScriptTag({ content: script, type: 'module' })
  const shows = async (...lines: string[]) => {
    for (const line of lines) await page.getByText(line, { exact: true }).waitFor()
  }

  await t.test('strict mode joins once, and each listener is the latest', async () => {
    await shows(
      'score: 0',
      'room: joined [[],[]]',
      'run: undefined',
      'user: [null,null]',
      'later: left NOT_JOINED'
    )
    const other = node.room('game', 'a', { presence: 'there' })
    await until(() => other.peers[0]?.presence === 'here')
    await page.getByRole('button', { name: 'add' }).click()
    await shows('room: joined [[2],["there"]]')
    await game.add!(3)
    await shows('room: joined [[2,3],["there"]]', 'score: 5', 'again: 5', 'best: ["a"]')
    await other.leave()
    assert.deepEqual(await game.log!(), ['join', 'join', 'leave'])
  })

  await t.test('live pages have each item once, in every render', async () => {
    await shows('tasks: ab true')
    await page.getByRole('button', { name: 'more' }).click()
    await shows('tasks: abcd true')
    await page.evaluate('lists.clear()')
    await node.object('task', 'd').set!(-1)
    await shows('tasks: dabc true')
    await node.object('task', 'b').set!(1, true)
    await shows('tasks: dac true')
    await page.getByRole('button', { name: 'more' }).click()
    await shows('tasks: dace false')
    const lists = await page.evaluate<string[]>('[...lists]')
    assert.deepEqual(
      lists.filter((ids) => ids !== 'abcd'),
      ['dabc', 'dac', 'dace']
    )
  })

  await t.test('a class that is deployed later, a run, and a user who signs in', async () => {
    await shows('late: CLASS_UNKNOWN')
    await node.classes.deploy('late', {
      code: await classCode('export default class { one() { return 1 } }')
    })
    const run = node.workflow('pay', 'a')
    await run.start()
    await shows('late: 1', 'run: ["waiting",null]')
    await run.signal('paid', 7)
    await page.evaluate(
      (jwt) => Object.assign(globalThis, { jwt }) && true,
      await provider.sign('ann', { role: 'admin' })
    )
    await shows('run: ["completed",7]', `user: ["${ISSUER}#ann","admin"]`)
  })

  // A page that took the failure for a sign-out would unmount its editor, with the unsaved edits.
  await t.test('the user stays while the function `jwt` throws', async () => {
    await page.evaluate('globalThis.failure = { code: "OFFLINE" }')
    await shows('user: OFFLINE', 'last user: admin')
    await page.evaluate('delete globalThis.failure')
    await shows(`user: ["${ISSUER}#ann","admin"]`)
  })

  await t.test(
    'they survive a reconnect, follow their arguments, and end with their component',
    async () => {
      await gateway.stop()
      await game.add!(1)
      gateway = await startGateway(node, { ...options, port: Number(new URL(gateway.url).port) })
      await shows('score: 6', 'room: joined [[2,3],[]]')
      await page.getByRole('button', { name: 'tenfold' }).click()
      // NOT_JOINED is still the refusal of the call that the page made when it was mounted.
      await shows('score: 60', 'later: joined NOT_JOINED')
      await until(
        async () => (await node.classes.connections('game', 'a')).count === 0,
        'the room to be left'
      )
    }
  )
  assert.deepEqual(complaints, [])
})
