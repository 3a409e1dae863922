// The section of docs/reference/http-api.md about the messages of rooms, which no route describes.
import { GATEWAY_LIMITS } from '../../../../packages/interfaces/gateway/src/limits.ts'
import { table } from './markdown.ts'

export const ROOMS_ON_A_WEBSOCKET = `## Rooms on a WebSocket

[The client](../build/rooms.md) does all of this for you. Other programs join a room with a request on a
[WebSocket](protocols.md#websocket), which stays in flight until they have left:

\`\`\`
→ {"id": 1, "method": "POST", "path": "/v1/rooms/board/plans", "body": {"presence": {"x": 0}}}
← {"id": 1, "status": 200, "more": true, "body": {"updates": [{"type": "joined", "id": "c7", "peers": []}]}}
→ {"to": 1, "body": {"presence": {"x": 5}}}
→ {"id": 2, "method": "POST", "path": "/v1/classes/board/plans/add", "headers": {"halley-connection": "c7"}, "body": ["milk"]}
← {"id": 1, "status": 200, "more": true, "body": {"updates": [{"type": "event", "name": "added", "value": "milk"}]}}
← {"id": 2, "status": 200, "body": {"value": null, …}}
→ {"to": 1, "body": {"leave": true}}
← {"id": 1, "status": 200, "body": {"updates": [{"type": "left", "reason": "left"}]}}
\`\`\`

A message with \`to\` names the request that has joined, and gets no answer. Its body has one of these properties. Any other body, or a
value that is too large, ends the connection with the reason \`refused\`.

${table(
  ['to the room', 'meaning'],
  [
    ['`presence`', 'Replaces the value of this connection.'],
    [
      '`emit`',
      'Calls `{"method": …, "args": […]}` without an answer. `"undefined": [0]` lists the arguments that are `undefined`.'
    ],
    [
      '`jwt`',
      'Replaces the JWT with a later one of the same user. If the node refuses it, the earlier one stays.'
    ],
    ['`leave`', 'Leaves the room. So does a `cancel` of the request, and the end of the WebSocket.']
  ]
)}

${table(
  ['`type` of an update', 'meaning'],
  [
    [
      '`joined`',
      'Comes first, with the `id` of the connection and all `peers`. A peer has an `id` and a `presence`, and may have `user` and `info`. Lists of peers may include the connection itself.'
    ],
    [
      '`peers`',
      '`changed` has the new peers, and the `id` and `presence` of those with a new value. `gone` has ids. With `isComplete`, `changed` replaces the list.'
    ],
    ['`event`', 'A broadcast, with its `name` and `value`.'],
    ['`missed`', 'Events may have been lost, so read the state again.'],
    [
      '`left`',
      'Comes last, with a `reason`, and perhaps an `error`. After `lost`, join again, at another node if you can. After `expired`, join with a new JWT. After `refused`, [the error says](../build/client.md#recovering-from-errors) whether to try again. The others are final.'
    ]
  ]
)}

A join that fails is answered with an error, which has such a \`reason\` if it comes from the room. The node pings a client that has been
silent for ${GATEWAY_LIMITS.roomPingSeconds} s, and disconnects it after ${GATEWAY_LIMITS.roomSilentSeconds} s. Any message counts as a sign of life, such as \`{"to": 1}\`.`
