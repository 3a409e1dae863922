// halley keygen FILE: generates a signing key.
// halley sign FILE: signs the code of an object as an operator, so that the object may address
// other keys. With --text it signs a text instead, which an object can check with comet.verify.
import { writeFile } from 'node:fs/promises'
import {
  type Command,
  isStandardOutput,
  isStream,
  readCode,
  readText,
  type Terminal,
  unwritable
} from '@halley/cli-kit'

interface SignCommand {
  readonly key: string
  readonly text?: string
  readonly json?: boolean
}

export function addKeygen(program: Command, terminal: Terminal): void {
  program
    .command('keygen')
    .description(
      'Generate a key pair. The private key is written to a file, and can sign code or text, or own classes and objects. The public key is printed; nodes and objects need it to verify signatures.'
    )
    .argument('<file>', 'new file for the private key; an existing file is not overwritten')
    .withJson()
    .examples(
      'halley keygen operator.pem',
      'halley keygen owner.pem',
      'halley start --operator-key $(halley keygen operator.pem)'
    )
    .action(async (file: string, { json }: { json?: boolean }) => {
      const { createOperatorKey } = await import('halley')
      const { privateKey, publicKey } = createOperatorKey()
      const shown = json ? JSON.stringify({ file, publicKey }) : publicKey
      if (isStandardOutput(file)) {
        terminal.out(privateKey.trimEnd())
        return terminal.err(shown)
      }
      await writeNew(file, privateKey)
      terminal.out(shown)
    })
}

export function addSign(program: Command, terminal: Terminal): void {
  const command = program
    .command('sign')
    .description(
      'Sign an object’s code, or a text. Signed code may call other objects on nodes that trust the key. An object can check a signed text with comet.verify.'
    )
    .argument('[file]', 'JavaScript or TypeScript module whose default export is the object')
    .option(
      '--text <text>',
      'sign this text instead of a file; an object checks it with comet.verify'
    )
    .requiredOption('--key <file>', 'file with the private key, created by halley keygen')
    .withJson()
    .examples(
      'halley sign index.aso.js --key operator.pem',
      `halley sign --text '["news",1,"hello"]' --key maker.pem`,
      'halley put index --code index.aso.js --signature $(halley sign index.aso.js --key operator.pem)'
    )
    .action(async (file: string | undefined, { key, text, json }: SignCommand) => {
      const { signCode, signText } = await import('halley')
      if ((file === undefined) === (text === undefined))
        command.error('error: give either a file with code or --text')
      const privateKey = await readText(key)
      const signature =
        text === undefined
          ? signCode(await readCode(file as string), privateKey)
          : signText(text, privateKey)
      terminal.out(json ? JSON.stringify({ file, signature }) : signature)
    })
}

async function writeNew(file: string, text: string): Promise<void> {
  const flag = (await isStream(file)) ? 'a' : 'wx'
  await writeFile(file, text, { mode: 0o600, flag }).catch((error) =>
    Promise.reject(unwritable(file, error))
  )
}
