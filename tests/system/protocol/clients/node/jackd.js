// Every kind of command with npm's jackd, unmodified.
// usage: node jackd.js HOST PORT
const assert = require('node:assert/strict')
const { JackdClient } = require('jackd')

const failure = promise => promise.then(() => assert.fail('no error'), error => error.code)

async function main() {
    const queue = new JackdClient({ host: process.argv[2], port: Number(process.argv[3]), autoReconnect: false })
    await queue.use('jackd-tube')
    assert.equal(await queue.watch('jackd-tube'), 2)
    assert.equal(await queue.ignore('default'), 1)
    assert.equal(await queue.listTubeUsed(), 'jackd-tube')
    assert.ok((await queue.listTubes()).includes('jackd-tube'))
    assert.deepEqual(await queue.listTubesWatched(), ['jackd-tube'])

    const body = 'jackd \0\r\n end'
    const id = await queue.put(body, { priority: 7, delay: 0, ttr: 90 })
    const job = { id, payload: body }
    assert.deepEqual(await queue.reserveRaw(), { id, payload: new TextEncoder().encode(body) })
    assert.partialDeepStrictEqual(await queue.statsJob(id), { state: 'reserved', pri: 7, ttr: 90, tube: 'jackd-tube' })
    await queue.touch(id)
    await queue.release(id, { priority: 5, delay: 0 })
    assert.deepEqual(await queue.peekReady(), job)
    assert.deepEqual(await queue.reserveWithTimeout(5), job)
    await queue.bury(id, 9)
    assert.deepEqual(await queue.peekBuried(), job)
    assert.equal(await queue.kick(10), 1)
    assert.deepEqual(await queue.reserveJob(id), job)
    await queue.bury(id, 9)
    await queue.kickJob(id)
    assert.deepEqual(await queue.reserve(), job)
    assert.partialDeepStrictEqual(await queue.statsJob(id), { reserves: 4, releases: 1, buries: 2, kicks: 2 })
    assert.deepEqual(await queue.peek(id), job)
    await queue.delete(id)
    assert.equal(await failure(queue.delete(id)), 'NOT_FOUND')
    assert.equal(await failure(queue.reserveWithTimeout(0)), 'TIMED_OUT')

    const delayed = await queue.put('later', { delay: 600 })
    assert.equal((await queue.peekDelayed()).id, delayed)
    assert.equal(await queue.kick(1), 1)
    await queue.pauseTube('jackd-tube', { delay: '600\r\n' }) // jackd forgets the end of this line
    assert.partialDeepStrictEqual(await queue.statsTube('jackd-tube'), { pause: 600, cmdPauseTube: 1, currentJobsReady: 1 })
    assert.equal(await failure(queue.reserveWithTimeout(0)), 'TIMED_OUT')
    await queue.pauseTube('jackd-tube', { delay: '0\r\n' })
    await queue.delete((await queue.reserve()).id)
    assert.equal((await queue.stats()).currentJobsReserved, 0)
    await queue.quit()
    console.log('jackd: every command as it should be')
    process.exitCode = 0
}

process.exitCode = 1 // if the connection ends, jackd leaves the command waiting and Node exits
main().catch(error => {
    console.error(error)
    process.exit(1)
})
