package server

import (
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/exonode/exonode/api"
)

// apiPackage is the protobuf package of the API's services.
const apiPackage = "exonode.v1"

// procedures returns all methods of the API's services by their paths.
func procedures() map[string]protoreflect.MethodDescriptor {
	out := make(map[string]protoreflect.MethodDescriptor)
	protoregistry.GlobalFiles.RangeFilesByPackage(apiPackage, func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			service := f.Services().Get(i)
			for j := range service.Methods().Len() {
				method := service.Methods().Get(j)
				out[fmt.Sprintf("/%s/%s", service.FullName(), method.Name())] = method
			}
		}
		return true
	})
	return out
}

// knownMethods refuses methods that the API's services don't have, in the caller's protocol. It
// also refuses content types that no protocol uses. Connect's handlers would answer both without an
// error of the API.
func knownMethods(next http.Handler) http.Handler {
	known := procedures()
	prefix := "/" + apiPackage + "."
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, prefix) || known[r.URL.Path] != nil && (r.Method != http.MethodPost || isCall(r.Header)) {
			next.ServeHTTP(w, r)
			return
		}
		if known[r.URL.Path] != nil {
			writeError(w, &statusError{
				err: &api.Error{
					Code: api.Malformed, Field: contentTypeField, Message: "calls do not accept this content type",
					Hint: "use content type application/json; curl needs -H 'Content-Type: application/json'",
				},
				status: http.StatusUnsupportedMediaType,
				header: map[string]string{"Accept-Post": "application/json, application/proto"},
			})
			return
		}
		Refuse(w, r, &api.Error{
			Code: api.Unimplemented, Message: fmt.Sprintf("there is no method %s", strings.TrimPrefix(r.URL.Path, "/")),
			Hint: "docs/API.md lists the methods; the node may run an older version",
		})
	})
}

// isCall reports whether a request has a content type of Connect, gRPC or gRPC-Web. It removes the parameters
// of application/json, because Connect would compare them.
func isCall(h http.Header) bool {
	media, _ := mediaType(h.Get("Content-Type"))
	switch media {
	case "application/json":
		h.Set("Content-Type", media)
		return true
	case "application/proto", "application/connect+json", "application/connect+proto":
		return true
	}
	return strings.HasPrefix(media, "application/grpc")
}
