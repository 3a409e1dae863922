// Follows the README, and the page of the leaderboard. `npm ci`, `npm start` and `npm test` are
// steps of the runner.
import assert from 'node:assert/strict'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { nonEmpty } from '../../support/non-empty.ts'
import { forReleaseIf } from '../../support/release.ts'
import { commandsOf, pageOf, ROOT, sectionWith, withLongTimeouts } from './blocks.ts'
import { NO_SHELL, openCheckout } from './checkout.ts'

const readme = pageOf('README.md')
const leaderboard = pageOf('examples/leaderboard/README.md')
const PROMPT = 'n0> '

/** The swarm takes longer than all other commands together. */
const SLOW = 'examples/trackerless'

// A session shows commands after `$`, each with its output. An ellipsis stands for any text.
for (const session of nonEmpty(readme.blocks.filter(({ language }) => language === 'console'))) {
  const name = `the README's commands print what it shows: ${session.section}`
  test(forReleaseIf(session.text.includes(SLOW), name), { skip: NO_SHELL }, async (t) => {
    const env: Record<string, string> = { HALLEY_HTTP: '127.0.0.1:0', NO_COLOR: '1' }
    const checkout = await openCheckout(t, env)
    for (const { language, text } of readme.blocks.filter(
      ({ section }) => section === session.section
    )) {
      const [, file] = /^(?:\/\/|#) (\S+)\n/.exec(text) ?? []
      if (file !== undefined)
        saveOver(
          join(checkout.folder, file),
          text.includes('createNode') ? withLongTimeouts(text) : text
        )
      if (language === '')
        env.HALLEY_NODE = (await checkout.runOn(`exec ${text}`, /HTTP +(http:\S+)\n/))[1]!
    }
    for (const step of nonEmpty(session.text.split(/^\$ /m).slice(1))) {
      const [command, ...shown] = step.trimEnd().split('\n')
      const { code, out } = await checkout.run(`${command} 2>&1`)
      assert.equal(code, 0, `${command}\n${out}`)
      const pieces = shown.join('\n').split('…')
      assert.match(out.trim(), new RegExp(`^${pieces.map(RegExp.escape).join('.*')}$`, 's'))
    }
  })
}

/**
 * Writes a file, after removing any link of that name. A developer who has followed the README has
 * this file already, and writing through the link would overwrite it.
 */
function saveOver(path: string, text: string): void {
  rmSync(path, { force: true })
  writeFileSync(path, text)
}

test('the README shows the file of the example', () => {
  const shown = readme.blocks.find(({ language }) => language === 'js')
  assert.equal(
    shown?.text,
    readFileSync(join(ROOT, 'examples/self-destruct/self-destruct.aso.js'), 'utf8')
  )
})

/**
 * Runs the first command, which starts a node, and then the others.
 * @returns the output of the last
 */
async function follow(t: TestContext, commands: readonly string[]): Promise<string> {
  const node: Record<string, string> = { HALLEY_HTTP: '127.0.0.1:0', NO_COLOR: '1' }
  const checkout = await openCheckout(t, node)
  const [start, ...others] = commands.filter((line) => line.startsWith('npx'))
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

test('the commands of the leaderboard work word for word [release]', {
  skip: NO_SHELL
}, async (t) => {
  assert.match(
    await follow(
      t,
      commandsOf(sectionWith(leaderboard, 'halley start')).filter(
        (command) => !command.includes('halley dev')
      )
    ),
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
