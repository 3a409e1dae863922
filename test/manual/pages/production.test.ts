// Follows docs/start/production.md in a new application, with free ports in place of the usual
// ones.
import assert from 'node:assert/strict'
import { copyFile, mkdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { freePorts } from '../../support/program.ts'
import { commandsOf, pageOf, ROOT, sectionWith } from './blocks.ts'
import { NO_SHELL, openCheckout } from './checkout.ts'

const page = pageOf('docs/start/production.md')

test('five commands start three guarded nodes, which outlive one of them', {
  skip: NO_SHELL
}, async (t) => {
  const checkout = await openCheckout(t, { NO_COLOR: '1' })
  const app = join(checkout.folder, 'app')
  await mkdir(app)
  await copyFile(join(ROOT, 'packages/tools/cli/template/app/board.ts'), join(app, 'board.ts'))
  const attempt = (command: string) => checkout.run(`cd app; ${command}`)
  const succeed = async (command: string): Promise<string> => {
    const { code, out, err } = await attempt(command)
    assert.equal(code, 0, `${command}\n${out}\n${err}`)
    return out
  }
  const commands = commandsOf(sectionWith(page, 'halley cluster init'))
  assert.equal(commands.length, 5)
  const port = await freePorts(6)
  await succeed(`${commands[0]} --port ${port} --peer-port ${port + 3}`)
  const nodes = commands.slice(1, 4).map((command) => checkout.start(`cd app; exec ${command}`))
  for (const node of nodes) await node.says('is up')
  await succeed(commands[4] as string)
  const variable = page.text.match(/^export .*$/m)?.[0]
  const outputs = []
  for (const command of commandsOf(sectionWith(page, 'halley health')))
    outputs.push(await succeed(`${variable}; ${command}`))
  assert.match(outputs.join('\n'), /board +ordered/)

  const { nodes: urls, token } = JSON.parse(
    await readFile(join(app, 'cluster/halley.json'), 'utf8')
  )
  const second = `--node ${urls[1]} --ca cluster/certificates.pem`
  assert.match(
    (await attempt(`npx halley class list --node ${urls[1]}`)).err,
    /certificate is unknown/
  )
  assert.match((await attempt(`npx halley class list ${second}`)).err, /TOKEN_INVALID/)
  assert.match(
    (await attempt(`npx halley class list ${second} --token ${token}`)).err,
    /RIGHT_MISSING/
  )
  await nodes[0]?.stop('SIGKILL')
  await succeed(`npx halley call board one list ${second} --token ${token}`)
})
