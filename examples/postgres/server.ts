// Serves the steps of ledger.ts.
//
//   DATABASE_URL=postgres://… STEPS_SECRET=whsec_… PORT=8080 node examples/postgres/server.ts
import { createServer } from 'node:http'
import { serveSteps } from 'halley-dht/steps/server'
import postgres from 'postgres'
import { openLedger } from './ledger.ts'

const { DATABASE_URL = '', STEPS_SECRET: secret, PORT = '8080' } = process.env

const ledger = await openLedger(postgres(DATABASE_URL, { onnotice: () => {} }))
createServer(serveSteps(ledger, { secret })).listen(Number(PORT), '127.0.0.1', () =>
  console.log(`serving steps on port ${PORT}`)
)
