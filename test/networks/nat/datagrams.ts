// Both ends of an exchange of datagrams, for rendezvous.ts.
//
//   datagrams.ts echo PORT   answers each datagram
//   datagrams.ts send PORT   sends bursts until one is answered in full, and then prints how many
//                            of a steady stream are
import { createSocket } from 'node:dgram'
import { setTimeout as pause } from 'node:timers/promises'
import { until } from '../../support/wait.ts'

/** More than a name's object takes at once, and fewer than the smallest socket buffer holds. */
const BURST = 150
const [A_SECOND, SECONDS] = [2_000, 2]

const [role, port] = [process.argv[2], Number(process.argv[3])]
const socket = createSocket({ type: 'udp4', recvBufferSize: 4_000_000 })
if (role === 'echo')
  socket.on('message', (data, from) => socket.send(data, from.port, from.address)).bind(port)
else {
  const answers: number[] = []
  socket.on('message', (data) => answers[Number(`${data}`)]!++)
  const send = (count: number) => {
    for (let sent = 0; sent < count; sent++)
      socket.send(`${answers.length - 1}`.padEnd(100), port, '127.0.0.1')
  }
  const burst = async () => {
    answers.push(0)
    send(BURST)
    await pause(1_000)
    return answers.includes(BURST)
  }
  await until(burst, () => `${BURST} answers, and not ${answers}`)
  const rounds = answers.push(0) - 1
  const began = performance.now()
  for (let step = 1; step <= 100 * SECONDS; step++) {
    send(A_SECOND / 100)
    await pause(Math.max(0, began + 10 * step - performance.now()))
  }
  // On a busy machine, the answers lag behind.
  await until(() => answers[rounds], 'an answer to the steady stream')
  for (
    let before = -1;
    ![before, A_SECOND * SECONDS].includes(answers[rounds]!);
    await pause(1_000)
  )
    before = answers[rounds]!
  console.log(
    `a link after ${rounds} s; ${answers.at(-1)} of ${A_SECOND * SECONDS} datagrams answered, at ${A_SECOND} a second`
  )
  socket.close()
}
