// The script of public/index.html. It imports only the type of the class: the code runs at the
// nodes.
import { type ClientOptions, createClient, createUser } from 'halley-dht/client'
import type Board from './board.ts'

// The nodes and the token. `halley dev` serves its own version of this file.
const options: ClientOptions = await (await fetch('halley.json')).json()

// Visitors who have not signed in are known by a key pair, which their browser keeps.
const user = await createUser(localStorage.secret)
localStorage.secret = user.secret
const client = createClient(options.jwt ? options : { ...options, user })

const board = client.object<Board>(
  'board',
  new URLSearchParams(location.search).get('board') || 'lobby'
)

const form = document.querySelector('form')!
const input = document.querySelector('input')!
const list = document.querySelector('ul')!
const problem = document.querySelector('output')!

form.onsubmit = (event) => {
  event.preventDefault()
  board.post(input.value).then(() => form.reset(), report)
}
form.querySelector('button')!.disabled = false

try {
  // The loop gets the result at once, and again after each change by anybody.
  for await (const { value = [], error } of board.list.watch()) {
    list.replaceChildren(...value.map(item))
    report(error)
  }
} catch (error) {
  report(error as Error)
}

function item({ id, text, isMine }: ReturnType<Board['list']>[number]) {
  const element = document.createElement('li')
  element.textContent = text
  if (isMine) {
    const button = element.appendChild(document.createElement('button'))
    button.textContent = 'Remove'
    button.onclick = () => board.remove(id).catch(report)
  }
  return element
}

function report(error?: Error) {
  problem.textContent = error?.message ?? ''
}
