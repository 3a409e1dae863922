// The page imports only the type of the class: the code runs at the nodes.
import { useWatch } from 'halley-dht/react'
import { useState } from 'react'
import type Board from '../board.ts'
import { client } from './client.ts'

const board = client.object<Board>(
  'board',
  new URLSearchParams(location.search).get('board') || 'lobby'
)

export function App() {
  // The result arrives at once, and again after each change by anybody.
  const { value: notes = [], error } = useWatch(board.list)
  const [problem, setProblem] = useState<Error>()
  const report = (call: Promise<unknown>) => call.then(() => setProblem(undefined), setProblem)

  return (
    <>
      <h1>Board</h1>
      <form action={(form) => report(board.post(String(form.get('text'))))}>
        <input name="text" aria-label="Note" placeholder="Write a note" required />
        <button type="submit">Post</button>
      </form>
      <output>{(problem ?? error)?.message}</output>
      <ul>
        {notes.map(({ id, text, isMine }) => (
          <li key={id}>
            {text}
            {isMine && (
              <button type="button" onClick={() => report(board.remove(id))}>
                Remove
              </button>
            )}
          </li>
        ))}
      </ul>
    </>
  )
}
