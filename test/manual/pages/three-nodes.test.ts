// Follows the last section of docs/start/guide.md: three nodes, and an object by the command line,
// by HTTP and in a program. The ports of the guide are replaced by free ones, and its `…` by the
// address that the first node shows.
import assert from 'node:assert/strict'
import { copyFile, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { freePort } from '../../support/program.ts'
import { commandsOf, pageOf, sectionWith } from './blocks.ts'
import { NO_SHELL, openCheckout } from './checkout.ts'

const section = sectionWith(pageOf('docs/start/guide.md'), '--bootstrap')

test('the section about three nodes works word for word', { skip: NO_SHELL }, async (t) => {
  const ports = new Map<string, number>()
  for (const port of ['7070', '7071', '7072']) ports.set(port, await freePort())
  let address = ''
  const here = (text: string): string =>
    text
      .replace(/127\.0\.0\.1:(\d+)/g, (_, port: string) => `127.0.0.1:${ports.get(port)}`)
      .replaceAll('/ip4/127.0.0.1/tcp/…/p2p/…', address)
  const checkout = await openCheckout(t, {
    HALLEY_NODE: here('http://127.0.0.1:7070'),
    NO_COLOR: '1'
  })
  const outputs = new Map<string, string>()
  for (const command of commandsOf(section)) {
    if (command.startsWith('npx halley start')) {
      const [, shown] = await checkout.runOn(here(command), /listens on +(\S+)[\s\S]*nodes join/)
      address ||= shown!
      continue
    }
    const { code, out, err } = await checkout.run(here(command))
    assert.equal(code, 0, `${command}\n${out}\n${err}`)
    outputs.set(command, out)
  }
  const saidOf = (start: string): string =>
    [...outputs].find(([command]) => command.startsWith(start))?.[1] ?? assert.fail(`no ${start}`)
  assert.match(saidOf('npx halley get greeting'), /Hello world!/)
  assert.match(saidOf('npx halley inspect greeting'), /handlers +onGet/)
  assert.match(saidOf('curl -i'), /^halley-context: \S+/im)
  assert.match(saidOf('curl -i'), /"value": ?"blue"/)

  // Until here, a faster script has replaced npx (checkout.ts).
  const { out: help } = await checkout.run('rm bin/npx; npx halley --help')
  assert.match(help, /^Usage: halley/)

  // The program runs in a folder of its own, because its data folder may exist in this one.
  const [snippet] = section.filter(({ language }) => language === 'ts')
  await mkdir(join(checkout.folder, 'own'))
  await copyFile(join(checkout.folder, 'secret'), join(checkout.folder, 'own/secret'))
  const shown = "console.log((await node.get('shade')).value)"
  const text = here(snippet!.text).replace('await node.stop()', `${shown}\n$&`)
  await writeFile(join(checkout.folder, 'own/first.ts'), text)
  const ran = await checkout.run(
    'export PATH=$PWD/node_modules/.bin:$PATH; cd own && node first.ts'
  )
  assert.deepEqual([ran.code, ran.out.trim()], [0, 'dark blue'], ran.err)
})
