// The page's client, which connects it to the nodes.

import { type ClientOptions, createClient, createUser } from 'halley-dht/client'

// The nodes and the token. In development the plugin for Vite serves this file, and in production
// the nodes do.
const options: ClientOptions = await (await fetch('/halley.json')).json()

// Visitors who have not signed in are known by a key pair, which their browser keeps.
const user = await createUser(localStorage.secret)
localStorage.secret = user.secret

export const client = createClient(options.jwt ? options : { ...options, user })
