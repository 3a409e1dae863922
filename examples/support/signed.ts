// Signs the objects of examples that address other keys: only code that an operator has signed may
// do that.
import { readFile } from 'node:fs/promises'
import { createOperatorKey, signCode } from 'halley-dht'

const { privateKey, publicKey } = createOperatorKey()

export const OPERATORS: readonly string[] = [publicKey]

/** The code of the file and its signature, as options of a put. */
export async function signedObject(
  file: URL
): Promise<{ readonly code: string; readonly signature: string }> {
  const code = await readFile(file, 'utf8')
  return { code, signature: signCode(code, privateKey) }
}
