// Ed25519 signatures that RFC 8032 permits, and that Node.js 26 refuses.
import { createHash, randomBytes } from 'node:crypto'
import { ed25519 } from '@noble/curves/ed25519.js'
import { bytesToNumberLE, numberToBytesLE } from '@noble/curves/utils.js'

const { Point, utils } = ed25519

/** An ordinary key, whose signatures have the nonce 0. Their R is then the neutral point. */
export function zeroNonceSigner() {
  const { scalar, pointBytes } = utils.getExtendedPublicKey(randomBytes(32))
  const r = Point.ZERO.toBytes()
  const sign = (text: string): string => {
    const h = bytesToNumberLE(
      createHash('sha512').update(r).update(pointBytes).update(text).digest()
    )
    return Buffer.concat([r, numberToBytesLE(Point.Fn.create(h * scalar), 32)]).toString(
      'base64url'
    )
  }
  return { key: Buffer.from(pointBytes).toString('base64url'), sign }
}
