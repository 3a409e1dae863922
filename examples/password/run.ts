// Reads, changes and deletes a secret with and without its password.
//
//   node examples/password/run.ts
import { randomUUID } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { codeOf, type Print, withNodes } from '../support/local-network.ts'

export async function runExample(print: Print): Promise<void> {
  const code = await readFile(new URL('./password.aso.js', import.meta.url), 'utf8')
  await withNodes(3, async ([alice, bob, carol]) => {
    await alice!.put('safe', {
      code,
      value: { salt: randomUUID(), password: 'sesame', secret: 'the map' }
    })
    print(`bob, without the password: ${JSON.stringify((await bob!.get('safe')).value)}`)
    print(
      `carol, with it: ${JSON.stringify((await carol!.get('safe', { payload: 'sesame' })).value)}`
    )
    print(
      `bob puts another secret: ${await codeOf(bob!.put('safe', { value: { secret: 'a fake' }, update: true }))}`
    )
    print(
      `bob puts other code over it: ${await codeOf(bob!.put('safe', { code: 'export default {}' }))}`
    )
    print(`bob deletes it: ${await codeOf(bob!.delete('safe', { payload: 'open up' }))}`)
    await carol!.put('safe', {
      value: { password: 'sesame', next: 'open', secret: 'the key' },
      update: true
    })
    const old = (await bob!.get('safe', { payload: 'sesame' })).value
    const now = (await bob!.get('safe', { payload: 'open' })).value
    print(
      `carol changed both: with the old password ${JSON.stringify(old)}, with the new one ${JSON.stringify(now)}`
    )
    await alice!.delete('safe', { payload: 'open' })
    print(`alice deletes it, with the password; it is found: ${(await bob!.get('safe')).found}`)
  })
}

if (import.meta.main) await runExample(console.log)
