// A registrar registers a name, and later fixes its code through another node. The name's seller
// cannot take it back.
//
//   node examples/names/run.ts
import { createOperatorKey, type HalleyError } from 'halley-dht'
import { createUser, type User } from 'halley-dht/client'
import { type Print, withNodes } from '../support/local-network.ts'
import { type Change, change, FAULTY, fix, register, resolve } from './registry.ts'

export async function runExample(print: Print): Promise<void> {
  const registrar = createOperatorKey()
  const ann = await createUser()
  const ben = await createUser()
  const cleo = await createUser()
  const people = { [ann.id]: 'ann', [ben.id]: 'ben', [cleo.id]: 'cleo' }
  await withNodes(3, async ([first, second, reader]) => {
    const ask = (user: User, value: Change) =>
      change(first!, registrar.publicKey, 'tea', user, value)
    const show = async (what: string) => {
      const { holder, address } = (await resolve(reader!, registrar.publicKey, 'tea'))!
      print(`${what}: ${people[holder]} holds the name, which points to ${address ?? 'nothing'}`)
    }

    await register(first!, registrar, 'tea', ann.id, FAULTY)
    await ask(ann, { address: 'ann.example' })
    await ask(ann, { to: ben.id })
    await show('ann sells')
    const taking = first!.deploy('name/tea', {
      code: `export default { onUpgrade: () => ({ holder: '${ann.id}' }) }`
    })
    print(
      `ann deploys through the node that made the name: ${await taking.catch((error: HalleyError) => error.code)}`
    )
    await fix(second!, registrar, 'tea')
    await ask(ben, { to: cleo.id })
    await show('the registrar fixes the code, and ben sells')
  })
}

if (import.meta.main) await runExample(console.log)
