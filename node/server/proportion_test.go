package server_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/api/framed"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/api/otlp"
	"github.com/exonode/exonode/node/server"
)

// These tests send bodies of many tiny elements to every route, and measure all that the process allocates meanwhile.
// That includes garbage, so the memory in use is several times lower.

const (
	// bytesPerByte and bytesPerRequest are what a request may allocate. Growing a slice takes five times its final size.
	bytesPerByte    = 32
	bytesPerRequest = 16 << 20
	// crowdSize is just below the smallest limits of large bodies.
	crowdSize = 1_000_000
)

// crowdSizes returns the sizes to try. Only the full tests use one that is close to the usual limit.
func crowdSizes() []int {
	if testing.Short() {
		return []int{crowdSize}
	}
	return []int{crowdSize, 8 * crowdSize}
}

func startForCrowds(t *testing.T) *rig {
	hooks := make(map[string]server.Hook)
	for name, spec := range map[string]mapping.Spec{
		"json": {KindFrom: "app.{.data.op|'other'}", SubjectFrom: ".data.0"},
		"csv":  {KindFrom: "app.{.a}", Format: "csv"},
	} {
		m, err := mapping.New(spec, nil)
		if err != nil {
			t.Fatal(err)
		}
		hooks[name] = server.Hook{Mapping: m, Workspace: "default", Source: "hook"}
	}
	return start(t, func(c *server.Config) {
		c.Hooks = hooks
		c.Lab = make(notingLab, 100)
	})
}

// inProportion fails if send allocates too much for a body of some size. send returns the answer.
func inProportion(t *testing.T, name string, size int, send func() string) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	answer := send()
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > uint64(bytesPerByte*size+bytesPerRequest) {
		t.Errorf("%s: %d bytes took %d MiB; the answer is %.150q", name, size, used>>20, answer)
	}
}

// postCrowd sends a body whose decompressed size is size, and checks what that takes.
func (r *rig) postCrowd(t *testing.T, name, path string, header map[string]string, body []byte, size int) {
	t.Helper()
	inProportion(t, path+" "+name, size, func() string {
		res, answer := r.do(t, http.MethodPost, path, header, bytes.NewReader(body))
		if res.StatusCode == http.StatusInternalServerError {
			t.Errorf("%s %s: %.200s", path, name, answer)
		}
		return fmt.Sprint(res.StatusCode, " ", res.Header.Get("Grpc-Message"), res.Trailer.Get("Grpc-Message"), answer[:min(len(answer), 200)])
	})
}

func zipped(body []byte) []byte {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed) // the level is valid, and a buffer takes all writes
	_, _ = w.Write(body)
	_ = w.Close()
	return b.Bytes()
}

func listOf(element string, size int) string {
	return "[" + strings.Repeat(element+",", size/(len(element)+1)) + element + "]"
}

func objectOf(value string, size int) string {
	b := []byte("{")
	for i := int64(0); len(b) < size; i++ {
		b = append(strconv.AppendInt(append(b, '"'), i, 36), `":`+value+","...)
	}
	return string(b[:len(b)-1]) + "}"
}

// jsonCrowds returns JSON values of about some size, by name.
func jsonCrowds(size int) map[string]string {
	crowds := map[string]string{"objects": listOf("{}", size), "members": objectOf(`""`, size)}
	if size == crowdSize {
		crowds["strings"] = listOf(`""`, size)
		crowds["numbers"] = listOf("0", size)
		crowds["nesting"] = strings.Repeat("[", size/2) + strings.Repeat("]", size/2)
	}
	return crowds
}

// place is where a value stands in a JSON request.
type place struct{ before, after string }

func (p place) in(before, after string) place { return place{p.before + before, after + p.after} }

// openPlaces returns the places in a schema of openapi.json that can have a list or an object.
func openPlaces(schemas map[string]any, schema any, at place, depth int) (places []place) {
	s, _ := schema.(map[string]any)
	if ref, ok := s["$ref"].(string); ok {
		return openPlaces(schemas, schemas[ref[strings.LastIndex(ref, "/")+1:]], at, depth)
	}
	isScalar := slices.Contains([]any{"string", "integer", "number", "boolean"}, any(fmt.Sprint(s["type"])))
	if s == nil || isScalar || depth > 3 {
		return nil
	}
	places = append(openPlaces(schemas, s["items"], at.in("[", "]"), depth+1), at)
	properties, _ := s["properties"].(map[string]any)
	for name, property := range properties {
		places = append(places, openPlaces(schemas, property, at.in(`{"`+name+`":`, "}"), depth+1)...)
	}
	for _, key := range []string{"allOf", "anyOf", "oneOf"} {
		choices, _ := s[key].([]any)
		for _, choice := range choices {
			places = append(places, openPlaces(schemas, choice, at, depth)...)
		}
	}
	return places
}

// TestPlainRoutesTakeMemoryInProportion fills each list and object that openapi.json gives a route.
func TestPlainRoutesTakeMemoryInProportion(t *testing.T) {
	skipIfRacing(t)
	r := startForCrowds(t)
	var spec struct {
		Paths map[string]struct {
			Post struct {
				RequestBody struct {
					Content map[string]struct{ Schema any }
				}
			}
		}
		Components struct{ Schemas map[string]any }
	}
	_, text := r.do(t, http.MethodGet, "/openapi.json", nil, nil)
	if err := json.Unmarshal([]byte(text), &spec); err != nil {
		t.Fatal(err)
	}
	guarded, public := r.server.Patterns()
	tried := make(map[string]bool)
	for _, size := range crowdSizes() {
		crowds := jsonCrowds(size)
		compressed := zipped([]byte(crowds["objects"]))
		for _, pattern := range slices.Concat(guarded, public) {
			template, isPost := strings.CutPrefix(pattern, "POST ")
			if !isPost {
				continue
			}
			path := strings.NewReplacer("{name}", "json", "{sequence}", "1").Replace(template)
			content := spec.Paths[template].Post.RequestBody.Content
			for _, media := range append(slices.Collect(maps.Keys(content)), "application/json") {
				// The schemas don't show what is in a hook's records, or in a status.
				places := map[place]bool{{}: true, {`{"data":`, "}"}: true, {`[{"status":{"members":`, "}}]"}: template == "/v1/health"}
				for _, p := range openPlaces(spec.Components.Schemas, content[media].Schema, place{}, 0) {
					places[p] = true
				}
				for p, wanted := range places {
					key := fmt.Sprint(size, template, media, p)
					if !wanted || tried[key] {
						continue
					}
					tried[key] = true
					for name, crowd := range crowds {
						body := []byte(p.before + crowd + p.after)
						r.postCrowd(t, media+" "+p.before+name, path, map[string]string{"Content-Type": media}, body, len(body))
					}
				}
			}
			r.postCrowd(t, "gzip", path, map[string]string{"Content-Type": "application/json", "Content-Encoding": "gzip"}, compressed, size)
		}
		for _, path := range []string{"/v1/events", "/v1/hooks/json", "/v1/hooks/csv", "/witness/add-checkpoint"} {
			for element, header := range map[string]string{"{}\n": "", "\n": "", "a,": "", "1,2\n": "a,b\n"} {
				body := append([]byte(header), bytes.Repeat([]byte(element), size/len(element))...)
				r.postCrowd(t, strconv.Quote(element), path, map[string]string{"Content-Type": "application/x-ndjson"}, body, size)
			}
		}
	}
	if series := (place{`{"findings":{"series":`, "}}"}); !tried[fmt.Sprint(crowdSize, "/v1/backup", "application/json", series)] {
		t.Errorf("the test no longer finds nested lists, such as %s", series.before)
	}
}

// TestTableWithLongNames sends a small table whose rows would take gigabytes as events.
func TestTableWithLongNames(t *testing.T) {
	skipIfRacing(t)
	r := startForCrowds(t)
	body := "a," + strings.Repeat("b", 100_000) + "\n" + strings.Repeat("1,2\n", 100_000)
	if res, answer := r.do(t, http.MethodPost, "/v1/hooks/csv", nil, strings.NewReader(body)); res.StatusCode != http.StatusRequestEntityTooLarge {
		t.Errorf("the answer is %d, %.200s", res.StatusCode, answer)
	}
}

// fieldPath leads from a request to a list or a map.
type fieldPath []protoreflect.FieldDescriptor

// repeatedFields returns the paths to all lists and maps of a message. A path enters no message twice.
func repeatedFields(of protoreflect.MessageDescriptor, above fieldPath) (paths []fieldPath) {
	for i := range of.Fields().Len() {
		field := of.Fields().Get(i)
		path := append(slices.Clone(above), field)
		if field.Cardinality() == protoreflect.Repeated {
			paths = append(paths, path)
		}
		entered := slices.ContainsFunc(path, func(f protoreflect.FieldDescriptor) bool { return f.ContainingMessage() == field.Message() })
		if field.Message() != nil && !field.IsMap() && !entered {
			paths = append(paths, repeatedFields(field.Message(), path)...)
		}
	}
	return paths
}

func (p fieldPath) String() (text string) {
	for _, field := range p {
		text += "." + string(field.Name())
	}
	return text
}

func appendField(b []byte, field protoreflect.FieldDescriptor, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, field.Number(), protowire.BytesType), value)
}

// inProto returns a request whose last field has as many empty elements as fit into some size.
func (p fieldPath) inProto(size int) (body []byte) {
	switch last := p[len(p)-1]; {
	case last.IsMap():
		for i := int64(0); len(body) < size; i++ {
			body = appendField(body, last, appendField(nil, last.MapKey(), strconv.AppendInt(nil, i, 36)))
		}
	case last.IsPacked():
		body = appendField(nil, last, make([]byte, size))
	default:
		element := appendField(nil, last, nil)
		body = bytes.Repeat(element, size/len(element))
	}
	for _, field := range slices.Backward(p[:len(p)-1]) {
		body = appendField(nil, field, body)
	}
	return body
}

// inJSON is like inProto.
func (p fieldPath) inJSON(size int) []byte {
	empty := func(field protoreflect.FieldDescriptor) string {
		switch field.Kind() {
		case protoreflect.MessageKind:
			return "{}"
		case protoreflect.StringKind, protoreflect.BytesKind:
			return `""`
		}
		return "0"
	}
	var at place
	for i, field := range p {
		at = at.in(`{"`+field.JSONName()+`":`, "}")
		if field.IsList() && i < len(p)-1 {
			at = at.in("[", "]")
		}
	}
	last := p[len(p)-1]
	if last.IsMap() {
		return []byte(at.before + objectOf(empty(last.MapValue()), size) + at.after)
	}
	return []byte(at.before + listOf(empty(last), size) + at.after)
}

// enveloped returns a message of a stream, or of gRPC. Its flag is 1 if it is compressed.
func enveloped(flag byte, message []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{flag}, uint32(len(message))), message...)
}

// callWithCrowd sends a message in each protocol that a method has.
func (r *rig) callWithCrowd(t *testing.T, name, path, encoding string, streams bool, message []byte) {
	t.Helper()
	size := len(message)
	// A watch that the node accepts ends only with its deadline.
	header := map[string]string{"Connect-Timeout-Ms": "1000", "Grpc-Timeout": "1S"}
	if streams {
		header["Content-Type"] = "application/connect+" + encoding
		r.postCrowd(t, name+" stream "+encoding, path, header, enveloped(0, message), size)
	} else {
		header["Content-Type"] = "application/" + encoding
		r.postCrowd(t, name+" unary "+encoding, path, header, message, size)
	}
	header["Content-Type"] = "application/grpc+" + encoding
	header["Grpc-Encoding"] = "gzip"
	r.postCrowd(t, name+" gRPC with gzip "+encoding, path, header, enveloped(1, zipped(message)), size)
}

// sendFramed sends one message in the framed protocol, and returns the first answer.
func (r *rig) sendFramed(t *testing.T, message []byte) string {
	t.Helper()
	raw, err := net.Dial("tcp", strings.TrimPrefix(r.url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	_, _ = io.WriteString(raw, "POST "+framed.Path+" HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade\r\nUpgrade: "+framed.Protocol+"\r\nContent-Length: 0\r\n\r\n")
	in := bufio.NewReader(raw)
	res, err := http.ReadResponse(in, nil)
	if err != nil || res.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("the upgrade gives %v, %v", res, err)
	}
	defer res.Body.Close()
	conn := framed.New(raw, in, framed.NodePatience)
	defer conn.Close()
	if err := conn.Send(framed.Message, message); err != nil {
		t.Fatal(err)
	}
	_, answer, err := conn.Receive(1<<20, func(int) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	return string(answer)
}

// TestRPCsTakeMemoryInProportion fills each list and map that the schema gives a method.
func TestRPCsTakeMemoryInProportion(t *testing.T) {
	skipIfRacing(t)
	r := startForCrowds(t)
	fields := 0
	for _, size := range crowdSizes() {
		for path, method := range server.Procedures() {
			streams := method.IsStreamingClient() || method.IsStreamingServer()
			for _, field := range repeatedFields(method.Input(), nil) {
				fields++
				message := field.inProto(size)
				r.callWithCrowd(t, field.String(), path, "proto", streams, message)
				r.callWithCrowd(t, field.String(), path, "json", streams, field.inJSON(size))
				if path == exonodev1connect.LedgerServiceAppendStreamProcedure {
					inProportion(t, "framed "+field.String(), size, func() string { return r.sendFramed(t, message) })
				}
			}
		}
		for _, field := range repeatedFields(new(otlp.Request).ProtoReflect().Descriptor(), nil) {
			fields++
			message := field.inProto(size)
			r.postCrowd(t, field.String(), otlp.Procedure, map[string]string{"Content-Type": "application/grpc"}, enveloped(0, message), size)
			r.postCrowd(t, field.String(), otlp.Path, map[string]string{"Content-Type": otlp.Protobuf}, message, size)
			r.postCrowd(t, field.String()+" JSON", otlp.Path, map[string]string{"Content-Type": otlp.JSON}, field.inJSON(size), size)
		}
	}
	if fields < 20 {
		t.Errorf("the schemas have only %d lists and maps", fields)
	}
}

// TestEveryServiceLimitsItsMessages sends a small message that expands beyond all limits, also to gRPC's own services.
func TestEveryServiceLimitsItsMessages(t *testing.T) {
	r := startForCrowds(t)
	methods := map[string]string{
		"/grpc.health.v1.Health/":                    "Check",
		"/grpc.reflection.v1.ServerReflection/":      "ServerReflectionInfo",
		"/grpc.reflection.v1alpha.ServerReflection/": "ServerReflectionInfo",
		otlp.Procedure: "",
	}
	for path, method := range server.Procedures() {
		methods[strings.TrimSuffix(path, string(method.Name()))] = string(method.Name())
	}
	message := enveloped(1, zipped(make([]byte, 4*server.DefaultMaxRequest+1)))
	guarded, public := r.server.Patterns()
	for _, pattern := range slices.Concat(guarded, public) {
		method, known := methods[pattern]
		if !known {
			if isService := strings.HasPrefix(pattern, "/") && pattern != "/"; isService {
				t.Errorf("the test lacks a method of %s", pattern)
			}
			continue
		}
		res, _ := r.do(t, http.MethodPost, pattern+method, map[string]string{"Content-Type": "application/grpc", "Grpc-Encoding": "gzip"}, bytes.NewReader(message))
		if answer := res.Header.Get("Grpc-Message") + res.Trailer.Get("Grpc-Message"); !strings.Contains(answer, "more than") && !strings.Contains(answer, "larger than") {
			t.Errorf("%s%s answers %q", pattern, method, answer)
		}
	}
}
