package main

import (
	"bytes"
	"errors"
	"net"
	"time"
)

// network connects the nodes of all systems. With a round trip, it puts a TCP proxy in front of each node's
// port for replication. The proxy delays each direction by half of the round trip, and doesn't limit the
// bandwidth.
type network struct {
	roundTrip time.Duration
	proxies   []net.Listener
}

// relay returns the address at which a node must listen, so that the other nodes reach it at addr. That
// address has the same port, since an Exonode node can only advertise another host.
func (n *network) relay(addr string) (listen string, _ error) {
	if n.roundTrip == 0 {
		return addr, nil
	}
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", err
	}
	proxy, err := net.Listen("tcp", addr)
	if err != nil {
		return "", err
	}
	n.proxies = append(n.proxies, proxy)
	listen = net.JoinHostPort("127.0.0.2", port) // on Linux, all of 127.0.0.0/8 is loopback
	go func() {
		for {
			caller, err := proxy.Accept()
			if err != nil {
				return
			}
			go func() {
				node, err := net.Dial("tcp", listen)
				if err != nil { // the node hasn't started yet, and the caller will try again
					caller.Close()
					return
				}
				go delay(node, caller, n.roundTrip/2)
				delay(caller, node, n.roundTrip/2)
			}()
		}
	}()
	return listen, nil
}

// close stops the proxies. Their connections end with the nodes.
func (n *network) close() (err error) {
	for _, proxy := range n.proxies {
		err = errors.Join(err, proxy.Close())
	}
	return err
}

// delay copies from src to dst until either fails, and then closes dst. Each byte arrives d after it was
// sent, however many others are on their way.
func delay(dst, src net.Conn, d time.Duration) {
	type packet struct {
		data []byte
		due  time.Time
	}
	packets := make(chan packet, 4096)
	go func() {
		defer dst.Close()
		for p := range packets {
			time.Sleep(time.Until(p.due))
			if _, err := dst.Write(p.data); err != nil {
				src.Close() // this ends the reader
			}
		}
	}()
	buf := make([]byte, 256<<10)
	for {
		n, err := src.Read(buf)
		if err != nil {
			break
		}
		packets <- packet{bytes.Clone(buf[:n]), time.Now().Add(d)}
	}
	close(packets)
}
