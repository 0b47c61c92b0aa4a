package selection

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	. "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
)

func TestARestoreThatCouldLoseADiskIsRefused(t *testing.T) {
	const passed, atRisk, hidden = "^passed$", "^VolumeAtRisk: the disk of PersistentVolume pv .*", "^SelectionUnchecked: .*Volume pv .*"
	var (
		data     = Claim("shop/data", "pv")
		bound    = Volume("pv", "data", "Delete", "Bound")
		released = Volume("pv", "data", "Delete", "Released")
		retained = Volume("pv", "data", "Retain", "Released")
		free     = Volume("pv", "", "Delete", "Available")
		old, db  = ConfigMap("shop/old", ""), ConfigMap("shop/db", "")
		tenant   = Widget("a.io", "tenant")
		other    = Claim("shop/other", "")
		second   = Objects{Claim("shop/www-db-1", "pv"), Volume("pv", "www-db-1", "Delete", "Bound"), StatefulSet("shop/db", 2, "Delete")}
	)
	for _, c := range []struct {
		name, selected string
		then, now      Objects
		want           string
	}{
		{"nothing differs", "shop", Objects{data, bound}, Objects{data, bound}, passed},
		{"a newer claim", "shop", nil, Objects{data, bound}, atRisk + "deletes its claim shop/data.*Retain"},
		{"a newer claim, recycled", "shop", nil, Objects{data, Volume("pv", "data", "Recycle", "Bound")}, atRisk + "Recycle"},
		{"a newer claim, retained", "shop", nil, Objects{data, Volume("pv", "data", "Retain", "Bound")}, passed},
		{"a newer claim, only adding", "shop - add", nil, Objects{data, bound}, passed},
		{"a newer claim of another type", "shop cm", Objects{old}, Objects{data, bound}, passed},
		{"a newer claim in another namespace", "blog", Objects{Namespace("blog")}, Objects{data, bound}, passed},
		{"a newer claim without its owner", "shop", nil, Objects{data.OwnedBy(tenant), bound}, atRisk + "deletes its claim"},
		{"several newer claims", "shop", nil, Objects{data, bound, Claim("shop/b", "pv2"), Volume("pv2", "b", "Delete", "Bound")},
			atRisk + "Also at risk: pv2$"},
		{"a recreated claim", "shop", Objects{data.Recreated()}, Objects{data, bound}, atRisk + "replaces its claim"},
		{"a claim of another volume", "shop", Objects{Claim("shop/data", "earlier")}, Objects{data, bound}, atRisk + "replaces"},
		{"a claim from before its binding", "shop", Objects{Claim("shop/data", "")}, Objects{data, bound}, passed},
		{"a claim that was being deleted", "shop", Objects{data.Terminating()}, Objects{data, bound}, atRisk + "is being deleted"},
		{"a claim that is being deleted", "shop", Objects{data}, Objects{data.Terminating(), bound}, passed},

		{"a claim returns to its retained volume", "shop", Objects{data}, Objects{retained}, passed},
		{"a claim returns without a volume", "shop", Objects{data, bound}, nil, passed},
		{"a claim returns to a released volume", "shop", Objects{data}, Objects{released}, atRisk + "it is released"},
		{"a volume is reclaimed anyway", "shop", Objects{old}, Objects{released}, passed},
		{"a claim returns with its volume", "- pv,pvc", Objects{data, bound}, Objects{retained}, passed},
		{"with its volume and owner", "- - add", Objects{data.OwnedBy(db), db, bound}, nil, passed},
		{"without its owner", "- pv,pvc", Objects{data.OwnedBy(db), db, bound}, nil, atRisk + "garbage-collected.*owners too"},
		{"with one of two owners", "- pv,pvc", Objects{data.OwnedBy(db, old), bound}, Objects{old}, passed},
		{"to a recreated owner", "- pv,pvc", Objects{data.OwnedBy(db), bound}, Objects{db.Recreated()}, atRisk + "garbage-collected"},
		{"without its owner's owner", "- pv,pvc,cm", Objects{data.OwnedBy(db), db.OwnedBy(tenant), bound}, nil, atRisk + "garbage"},
		{"with owners in a cycle", "- - add", Objects{data.OwnedBy(db), db.OwnedBy(old), old.OwnedBy(db), bound}, nil, passed},
		{"without its owner, to an available volume", "shop", Objects{data.OwnedBy(tenant)}, Objects{free}, atRisk + "garbage-collected"},
		{"the namespace loses its owner", "shop", Objects{Namespace("shop").OwnedBy(tenant), data}, Objects{data, bound}, atRisk + "garbage"},
		{"a newer owner is deleted", "shop cm", Objects{old}, Objects{db, data.OwnedBy(db), bound}, atRisk + "garbage-collected"},
		{"an owner is replaced", "shop cm", Objects{db.Recreated()}, Objects{db, data.OwnedBy(db), bound}, atRisk + "garbage-collected"},
		{"an owner is updated", "shop cm", Objects{ConfigMap("shop/db", "then")}, Objects{db, data.OwnedBy(db), bound}, passed},
		{"an owner was gone before", "shop cm", Objects{old}, Objects{data.OwnedBy(tenant), bound}, passed},
		{"a StatefulSet shrinks", "shop sts", Objects{StatefulSet("shop/db", 1, "Delete")}, second, atRisk + "scales down a StatefulSet"},
		{"a StatefulSet grows", "shop sts", Objects{StatefulSet("shop/db", 3, "Delete")}, second, passed},
		{"a StatefulSet keeps its claims", "shop sts", Objects{StatefulSet("shop/db", 1, "Retain")}, second, passed},
		{"a CRD was being deleted", "- crd", Objects{Definition("a.io", "v1").Terminating()}, nil, "^VolumeAtRisk: CustomResourceDefinition"},

		{"a volume without its claim", "- pv", Objects{data, bound}, nil, atRisk + "is gone.*Leave persistentvolumes out"},
		{"a volume loses its policy Retain", "- pv", Objects{bound}, Objects{retained}, atRisk + "is gone"},
		{"a volume of a recreated claim", "- pv", Objects{bound}, Objects{data.Recreated()}, atRisk + "recreated"},
		{"a released volume", "- pv", Objects{released}, nil, atRisk + "is gone"},
		{"a retained volume without its claim", "- pv", Objects{retained}, nil, passed},
		{"a newer volume", "- pv", Objects{Volume("a", "", "Delete", "Available")}, Objects{data, bound}, atRisk + "deletes this volume"},

		{"an encrypted newer claim", "shop", nil, Objects{data.Encrypted(), bound}, hidden + "claim shop/data is encrypted"},
		{"an encrypted claim stays", "shop cm add", Objects{old}, Objects{data.Encrypted(), bound}, passed},
		{"an encrypted claim may lose an owner", "shop cm", Objects{old}, Objects{db, data.Encrypted(), bound}, hidden + "depends on"},
		{"an encrypted owner stays", "shop cm", Objects{old, db.Encrypted()}, Objects{db.Encrypted(), data.OwnedBy(db), bound}, passed},
		{"an encrypted owner is new", "- cm", Objects{db.Recreated().Encrypted()}, Objects{db.Encrypted(), data.OwnedBy(db), bound}, hidden},
		{"a claim returns to an encrypted owner", "- pv,pvc", Objects{data.OwnedBy(db), bound}, Objects{db.Encrypted()}, hidden},
		{"the claim of an encrypted volume is deleted", "shop", nil, Objects{data, bound.Encrypted()}, hidden + "may delete its claim"},
		{"both are encrypted", "shop", nil, Objects{data.Encrypted(), bound.Encrypted()}, hidden},
		{"an encrypted volume is not affected", "shop", Objects{data, other}, Objects{data, bound.Encrypted()}, passed},
		{"an encrypted volume is written", "- pv", Objects{bound.Encrypted()}, nil, hidden + "writes this volume"},
	} {
		inBothEncodings(t, c.name, c.selected, c.then, c.now, func(t *testing.T, found Findings) {
			require.Regexp(t, c.want, refusalOf(found))
		})
	}
}

func TestAVolumeWhoseKeyHasAnExtraSegmentIsChecked(t *testing.T) {
	misplaced := func(s Stored) Stored {
		s.Key = kube.Volumes + "/x/pv"
		return s
	}
	data := Claim("shop/data", "pv")
	then := Encode(t, false, Objects{data.Terminating(), misplaced(Volume("pv", "data", "Delete", "Bound"))})
	now := Encode(t, false, Objects{data, misplaced(Volume("pv", "data", "Retain", "Bound"))})

	found, err := InspectReplace(Prefix, then.Range(nil, nil), now.Range(nil, nil), func(keyspace.Entry) {})
	require.NoError(t, err)
	require.Regexp(t, "^VolumeAtRisk: the disk of PersistentVolume pv ", refusalOf(found))
}
