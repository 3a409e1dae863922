// Follows the README and the page of the leaderboard, to which it leads. `npm ci`, `npm start`, `npm test`, the swarm and the lab are tested
// elsewhere.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { commandsOf, pageOf, ROOT, sectionWith } from './blocks.ts'
import { NO_SHELL, openCheckout } from './checkout.ts'

const readme = pageOf('README.md')
const leaderboard = pageOf('examples/leaderboard/README.md')
const OWN = commandsOf(sectionWith(readme, 'halley put'))
const DEV = 'npx halley dev '
const DEFAULT_NODE = 'http://127.0.0.1:7070'
const PROMPT = 'n0> '

test('the README leads to a running class', { skip: NO_SHELL }, async (t) => {
  const checkout = await openCheckout(t, { NO_COLOR: '1' })
  const save = (url: string): void => {
    for (const { text } of readme.blocks.filter(({ language }) => language === 'ts'))
      writeFileSync(join(checkout.folder, /^\/\/ (\S+)/.exec(text)![1]!), text.replace(DEFAULT_NODE, url))
  }
  const [dev, book] = OWN.slice(-2)
  save(DEFAULT_NODE)
  const [, url] = await checkout.runOn(`exec ${dev} --port 0 --node-port 0`, /(http:\/\/127\.0\.0\.1:\d+)/)
  save(url!)
  const first = await checkout.run(book!)
  assert.equal(first.code, 0, first.err)
  assert.match((await checkout.run(book!)).err, /SEAT_TAKEN/)
})

test('the README shows the file of the example', () => {
  const shown = readme.blocks.find(({ language }) => language === 'js')
  assert.equal(shown?.text, readFileSync(join(ROOT, 'examples/self-destruct/self-destruct.aso.js'), 'utf8'))
})

/** Runs the first command, which starts a node, and then the others. @returns the output of the last */
async function follow(t: TestContext, commands: readonly string[]): Promise<string> {
  const node: Record<string, string> = { HALLEY_HTTP: '127.0.0.1:0', NO_COLOR: '1' }
  const checkout = await openCheckout(t, node)
  const [start, ...others] = commands.filter((line) => line.startsWith('npx') && !line.startsWith(DEV))
  const [, url] = await checkout.runOn(`exec ${start}`, /HTTP +(http:\S+)/)
  node.HALLEY_NODE = url!
  let said = ''
  for (const command of others) {
    const { code, out, err } = await checkout.run(command)
    assert.equal(code, 0, `${command}\n${out}\n${err}`)
    said = out
  }
  return said
}

test('the commands for the object of the README work word for word', { skip: NO_SHELL }, async (t) => {
  assert.match(await follow(t, OWN), /Burn after reading\. You are reader 1\./)
})

test('the commands of the leaderboard work word for word [release]', { skip: NO_SHELL }, async (t) => {
  assert.match(
    await follow(t, commandsOf(sectionWith(leaderboard, 'halley start'))),
    /"name": "Ada",\s+"score": 120/
  )
})

test('the session of the leaderboard prints what it shows', { skip: NO_SHELL }, async (t) => {
  const checkout = await openCheckout(t, { NO_COLOR: '1' })
  const session = leaderboard.blocks.find(({ text }) => text.includes(PROMPT))!
  const [command, ...lines] = session.text.trim().split('\n')
  const typed = lines
    .filter((line) => line.startsWith(PROMPT))
    .map((line) => `'${line.slice(PROMPT.length)}'`)
  const { out } = await checkout.run(`printf '%s\\n' ${typed.join(' ')} | ${command}`)
  assert.deepEqual(
    out.trim().split('\n'),
    lines.filter((line) => !line.startsWith(PROMPT))
  )
})
