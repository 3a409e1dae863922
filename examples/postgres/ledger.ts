// The steps: plain functions of Node.js, which keep accounts in PostgreSQL.
import { Refusal } from 'halley-dht/object'
import type { Sql } from 'postgres'

export type Ledger = Awaited<ReturnType<typeof openLedger>>

export async function openLedger(sql: Sql) {
  await sql`create table if not exists accounts (name text primary key, cents integer not null)`
  await sql`create table if not exists entries (
    id serial primary key,
    key text unique not null,
    account text not null,
    cents integer not null,
    booked_at timestamptz not null default now()
  )`
  return {
    /**
     * Adds to an account, or takes from it. A step may run more than once, so the entry has a key,
     * and only the first attempt books.
     */
    book: (account: string, cents: number, key: string) =>
      sql.begin(async (sql) => {
        // If another attempt has not committed yet, this waits for it.
        const { count } = await sql`
          insert into entries (key, account, cents) values (${key}, ${account}, ${cents})
          on conflict (key) do nothing`
        if (count === 1) {
          const [balance] = await sql`
            insert into accounts values (${account}, ${cents})
            on conflict (name) do update set cents = accounts.cents + excluded.cents returning cents`
          if (balance!.cents < 0)
            throw new Refusal('NOT_COVERED', `${account} lacks ${-balance!.cents} cents`)
        }
        const [entry] = await sql<{ id: number; bookedAt: Date }[]>`
          select id, booked_at as "bookedAt" from entries where key = ${key}`
        return entry!
      })
  }
}
