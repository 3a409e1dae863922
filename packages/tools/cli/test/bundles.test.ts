// Tests the commands with an object whose code imports other files.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { savedCode } from '@halley/project'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { captured } from './captured.ts'

async function shop(t: TestContext, prices: string): Promise<{ main: string; part: string }> {
  const folder = temporaryFolder(t)
  const [main, part] = [join(folder, 'shop.aso.js'), join(folder, 'prices.js')]
  await writeFile(
    main,
    "import { gross } from './prices.js'\nexport default { onGet() { return gross(2121) } }"
  )
  await writeFile(part, prices)
  return { main, part }
}

test('try runs an object that imports a file, and warns at the line in that file', async (t) => {
  const { main, part } = await shop(
    t,
    '\nexport const gross = (net) => {\n  if (net < 0) comet.deleteSlef()\n  return net * 2\n}'
  )
  const { out } = await captured('try', main)
  assert.match(out, /4,?242/)
  assert.ok(out.includes(`${part}:3:`) && out.includes('deleteSlef'), out)
})

test('an error names the imported file, once', async (t) => {
  const { main, part } = await shop(t, "\nexport const gross = () => { throw new Error('no') }")
  const { err } = await captured('try', main)
  assert.ok(err.startsWith(`halley: ${part}:2:`), err)
  assert.match(err, /onGet threw Error: no \(HANDLER_THREW\)$/)
})

test('a class that keeps data in a static field fails', async (t) => {
  const file = join(temporaryFolder(t), 'tally.ts')
  await writeFile(
    file,
    'export default class Tally {\n  static n = 0\n  add() { return Tally.n++ }\n}'
  )
  const { err } = await captured('try', file, '--payload', '["add"]')
  assert.match(err, /the code changed `\w*Tally\.n`/)
})

test('the code is read again when an imported file is saved, or a missing one is created', async (t) => {
  const { main, part } = await shop(t, 'export const gross = () => 1')
  const versions = savedCode(main)
  t.after(() => versions.return())
  const until = async (pattern: RegExp) => {
    while (!pattern.test(String((await versions.next()).value)));
  }
  await until(/gross=\(\)=>1/)
  await writeFile(part, "export { gross } from './new.js'")
  await until(/"\.\/new\.js", which does not exist/)
  await writeFile(join(part, '../new.js'), 'export const gross = () => 2')
  await until(/gross=\(\)=>2/)
})
