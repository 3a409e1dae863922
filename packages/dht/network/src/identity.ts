// The identity of a node: an Ed25519 key pair. Its public key is the node's peer id. The private
// key is stored in a file, in libp2p's protobuf encoding.

import { createPrivateKey, createPublicKey, randomBytes } from 'node:crypto'
import { link, mkdir, rm, unlink, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { readWhole } from '@halley/clock/files'
import type { ErrorDetails } from '@halley/model'
import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import type { PrivateKey } from '@libp2p/interface'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { messageOf, NetworkError } from './errors.ts'
import type { NodeId } from './port.ts'

export interface Identity {
  readonly id: NodeId
  /**
   * The private key in libp2p's protobuf encoding, as it is stored and as `createLibp2pNetwork`
   * takes it.
   */
  readonly privateKey: Uint8Array
}

export async function createIdentity(): Promise<Identity> {
  return identityOf(await generateKeyPair('Ed25519'))
}

/** @throws NetworkError IDENTITY_INVALID if the bytes are not an Ed25519 private key */
export function identityFromBytes(privateKey: Uint8Array): Identity {
  return identityOf(parsePrivateKey(privateKey))
}

/**
 * The identity for a key that the embedding program supplies.
 * @throws NetworkError IDENTITY_INVALID if that is not an Ed25519 private key of libp2p
 */
export function identityFromKey(key: PrivateKey): Identity {
  // Programs without types may pass anything, such as a public key, a peer id or bytes.
  if (typeof key?.sign !== 'function' || typeof key.type !== 'string')
    throw invalid(
      "privateKey takes a private key of libp2p, as generateKeyPair('Ed25519') and privateKeyFromProtobuf(bytes) of @libp2p/crypto/keys return it"
    )
  return identityFromBytes(privateKeyToProtobuf(key))
}

/**
 * Reads the identity at `path`, or creates one there with mode 600. If two processes start in a new
 * folder at the same time, both get the same identity: the file is created atomically, and the
 * first writer wins.
 * @param initial the identity for a new file. Default: a random one
 * @throws NetworkError IDENTITY_INVALID if the file is damaged, IDENTITY_FILE if it cannot be read
 *   or written
 */
export async function loadOrCreateIdentity(path: string, initial?: Identity): Promise<Identity> {
  const stored = await readIdentity(path)
  if (stored !== undefined) return stored
  const fresh = initial ?? (await createIdentity())
  if (await saveIdentity(path, fresh)) return fresh
  return loadOrCreateIdentity(path)
}

/** Undefined if there is no such file. */
async function readIdentity(path: string): Promise<Identity | undefined> {
  try {
    return identityFromBytes(await readWhole(path))
  } catch (error) {
    if (error instanceof NetworkError) throw invalid(`${path}: ${error.message}`, { path }, error)
    if (codeOf(error) === 'ENOENT') return undefined
    throw fileError(`cannot read the identity at ${path}`, path, error)
  }
}

/**
 * Writes an identity to a new file. Returns false if the file exists: an identity is never
 * overwritten.
 * @param hardLink creates a hard link; tests replace it
 */
export async function saveIdentity(
  path: string,
  identity: Identity,
  hardLink = link
): Promise<boolean> {
  const draft = `${path}.${randomBytes(6).toString('hex')}`
  const create = async (file: string): Promise<void> => {
    try {
      await writeFile(file, identity.privateKey, { mode: 0o600, flush: true, flag: 'wx' })
    } catch (error) {
      // A part of a key would keep the node from starting, even when the disk has room again.
      if ((error as NodeJS.ErrnoException).syscall !== 'open') await rm(file, { force: true })
      throw error
    }
  }
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    await create(draft)
    try {
      await hardLink(draft, path)
    } catch (error) {
      // exFAT and some network drives have no hard links, and each system has another error for
      // that. There the file is written in place. A crash at that moment can leave an incomplete
      // file, which the next start reports as damaged.
      if (codeOf(error) === 'EEXIST') throw error
      await create(path)
    } finally {
      await unlink(draft)
    }
    return true
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return false
    throw fileError(`cannot write the identity to ${path}`, path, error)
  }
}

/**
 * Makes libp2p's key object from stored bytes.
 * @throws NetworkError IDENTITY_INVALID
 */
export function parsePrivateKey(bytes: Uint8Array): PrivateKey {
  let key: PrivateKey
  try {
    key = privateKeyFromProtobuf(bytes)
  } catch (error) {
    throw invalid(`not a libp2p private key: ${messageOf(error)}`, {}, error)
  }
  const { type } = key
  if (type !== 'Ed25519')
    throw invalid(`a node needs an Ed25519 key, this one is ${type}`, { type })
  // libp2p does not check the stored public key. With a damaged one, no other node would accept
  // this node's signatures.
  const derived = createPublicKey(ed25519(key.raw.subarray(0, 32))).export({ format: 'jwk' }).x
  if (Buffer.from(key.publicKey.raw).toString('base64url') !== derived)
    throw invalid('the two halves of the key do not belong together: the file is damaged')
  return key
}

function identityOf(key: PrivateKey): Identity {
  return { id: peerIdFromPrivateKey(key).toString(), privateKey: privateKeyToProtobuf(key) }
}

/**
 * Makes Node's key object from the 32 bytes of an Ed25519 private key: its PKCS #8 form is a
 * constant and these bytes.
 */
function ed25519(seed: Uint8Array) {
  const pkcs8 = Buffer.concat([Buffer.from('302e020100300506032b657004220420', 'hex'), seed])
  return createPrivateKey({ key: pkcs8, format: 'der', type: 'pkcs8' })
}

function invalid(message: string, details?: ErrorDetails, cause?: unknown): NetworkError {
  return new NetworkError('IDENTITY_INVALID', message, details, cause)
}

function fileError(what: string, path: string, cause: unknown): NetworkError {
  return new NetworkError('IDENTITY_FILE', `${what}: ${messageOf(cause)}`, { path }, cause)
}

function codeOf(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException).code
}
