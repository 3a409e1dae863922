// A class that uses Yjs, luxon and jose as their READMEs show, and the platform as a class of
// Durable Objects would.
import { jwtVerify } from 'jose'
import { DateTime } from 'luxon'
import * as Y from 'yjs'

const EUROS = new Intl.NumberFormat('de-DE', { style: 'currency', currency: 'EUR' })

export default class Meeting {
  guests: string[] = []
  minutes: Uint8Array[] = []

  async join(token: string, secret: Uint8Array) {
    const { payload } = await jwtVerify(token, secret, { audience: 'meeting' })
    this.guests.push(payload.sub ?? '')
    return this.guests.toSorted((a, b) => a.localeCompare(b))
  }

  async pay(body: string, signature: Uint8Array<ArrayBuffer>) {
    this.guests.push('payer')
    const bytes = (text: string) => new TextEncoder().encode(text)
    const key = await crypto.subtle.importKey(
      'raw',
      bytes('whsec'),
      { name: 'HMAC', hash: 'SHA-256' },
      false,
      ['verify']
    )
    if (!(await crypto.subtle.verify('HMAC', key, signature, bytes(body))))
      throw new Error('the signature is wrong')
    return [
      EUROS.format(JSON.parse(body).amount),
      this.guests.filter((guest) => guest === 'payer').length
    ]
  }

  nextDay(start: string) {
    const next = DateTime.fromISO(start, { zone: 'Europe/Berlin' }).plus({ days: 1 })
    return [next.toISO(), next.setZone('America/New_York').setLocale('fr').toFormat('cccc H:mm')]
  }

  edit(update: Uint8Array) {
    this.minutes.push(update)
    const doc = new Y.Doc()
    Y.applyUpdate(doc, Y.mergeUpdates(this.minutes))
    return doc.getText().toString()
  }
}
