// Tests curl and socat against the names of `halley serve rendezvous` on three machines.
// `npm run nat` puts routers between them.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { ip4 } from '../../../support/internet.ts'
import { until } from '../../../support/wait.ts'
import { nameOf } from '../hosts.ts'
import { check, HESITATION_MS, type Scene } from './scene.ts'

const WEBHOOKS = 200
/** More than a name's object takes at once, and fewer than the smallest socket buffer holds. */
const DATAGRAMS = 150
const [HTTP_PORT, UDP_PORT] = [3_000, 5_000]

export async function runRendezvous(scene: Scene): Promise<void> {
  await scene.machines()
  const curl = (...args: readonly string[]) => scene.run('curl', '-sSf', ...args)
  const listen = (path: string) => curl('-X', 'PUT', '-u', 'ann:secret', scene.url(1, path))

  const got: string[] = []
  const server = createServer(async (request, response) => {
    const body = await text(request)
    got.push(`${request.url} ${request.headers['x-event']} ${body}`)
    setTimeout(() => response.end(), body === 'slow' ? HESITATION_MS : 0)
  }).listen(HTTP_PORT, ip4(1))
  const echo = createSocket('udp4').bind(UDP_PORT, ip4(1))
  echo.on('message', (data, from) =>
    setTimeout(
      () => echo.send(data, from.port, from.address),
      `${data}` === 'slow\n' ? HESITATION_MS : 0
    )
  )
  try {
    await listen(`/ann/builds?to=http:${HTTP_PORT}/hook`)
    await listen(`/ann/game?to=udp:${UDP_PORT}`)
    const port = Number(await curl('-X', 'PUT', scene.url(2, '/ann/game')))

    const slowWebhook = async () => {
      await pause(HESITATION_MS)
      const said = await curl(
        '-d',
        'slow',
        '-H',
        'X-Event: push',
        scene.url(2, '/ann/builds?run=1')
      )
      check('a webhook to a slow server', [said, got], ['sent to 1\n', ['/hook?run=1 push slow']])
    }
    const slowDatagrams = async () => {
      const player = scene.start('socat', '-', `UDP4:${nameOf(2)}:${port}`)
      for (const line of ['first', 'slow', 'last']) {
        player.child.stdin?.write(`${line}\n`)
        await player.says(line)
        if (line === 'first') await pause(HESITATION_MS)
      }
      check('socat, with pauses at both ends', player.lines, ['first', 'slow', 'last'])
    }
    await Promise.all([slowWebhook(), slowDatagrams()])

    const bodies = Array.from({ length: WEBHOOKS }, (_, at) => `${at}`.padEnd(2_000, '.'))
    let refused = 0
    // On a busy machine some are refused, and their senders try again. So a request may arrive
    // twice.
    const send = async (body: string, at: number) => {
      const answer = await fetch(scene.url((at % 3) + 1, '/ann/builds'), {
        method: 'POST',
        body,
        headers: { 'x-event': 'push' }
      })
      const said = await answer.text()
      if (answer.status === 202) return true
      if (answer.status !== 502 && answer.status !== 503)
        throw new Error(`${answer.status} ${said}`)
      refused++
      return false
    }
    // Each machine first sends one webhook by itself. A machine waits for a slow node only if it
    // has recently found listeners for the name (webhooks.ts).
    for (const at of [0, 1, 2])
      await until(() => send('first', at), 'a first webhook to be accepted')
    got.length = 0
    const began = Date.now()
    await Promise.all(
      bodies.map((body, at) => until(() => send(body, at), 'a webhook to be accepted'))
    )
    const figures = `${(Date.now() - began) / 1_000} s, ${refused} sent again`
    check(
      `${WEBHOOKS} webhooks at once (${figures})`,
      [...new Set(got)].sort(),
      bodies.map((body) => `/hook push ${body}`).sort()
    )

    await burstOfDatagrams(port)
    await curl('-X', 'DELETE', '-u', 'ann:secret', scene.url(3, '/ann/builds'))
    check(
      'a removed name',
      (await fetch(scene.url(2, '/ann/builds'), { method: 'POST' })).status,
      404
    )
  } finally {
    server.close().closeAllConnections()
    echo.close()
  }
}

/**
 * A link may lapse while the machine is busy, so the burst is repeated until one is answered in
 * full.
 */
async function burstOfDatagrams(port: number): Promise<void> {
  const player = createSocket('udp4')
  const answers: number[] = []
  player.on('message', (data) => answers[Number(`${data}`)]!++).connect(port, nameOf(2))
  await once(player, 'connect')
  const burst = async () => {
    const round = answers.push(0) - 1
    for (let count = 0; count < DATAGRAMS; count++) player.send(`${round}`)
    await pause(500)
    return answers.includes(DATAGRAMS)
  }
  await until(burst, () => `${DATAGRAMS} answers, and not ${answers}`).finally(() => player.close())
  console.log(`ok: ${DATAGRAMS} datagrams at once; answers in each round: ${answers}`)
}
