// Makes nested folders, each of which is an object, and reads a path through them with one get.
//
//   node examples/recursive-get/run.ts
import { type Print, withNodes } from '../support/local-network.ts'
import { OPERATORS, signedObject } from '../support/signed.ts'

export async function runExample(print: Print): Promise<void> {
  const signed = await signedObject(new URL('./recursive-get.aso.js', import.meta.url))
  const walk = async (operatorKeys: readonly string[]) =>
    withNodes(
      3,
      async ([alice, bob]) => {
        await alice!.put('folder-2', { ...signed, value: { value: 'found' } })
        await alice!.put('folder-1', { ...signed, value: { entries: { lib: 'folder-2' } } })
        const root = await alice!.put('root', {
          ...signed,
          value: { entries: { usr: 'folder-1' } }
        })
        print(`signed by somebody whom the nodes know: ${root.signed}`)
        for (const path of [['usr', 'lib'], ['usr', 'bin'], []])
          print(
            `/${path.join('/')} ${JSON.stringify((await bob!.get('root', { payload: path })).value)}`
          )
      },
      { operatorKeys }
    )
  await walk(OPERATORS)
  await walk([])
}

if (import.meta.main) await runExample(console.log)
